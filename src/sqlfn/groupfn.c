/*
 * groupfn.c
 *	  What the SQL functions of consumer groups share: arguments and rows.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "sqlfn/groupfn.h"
#include "sqlfn/rowstore.h"

void
arg_claim(FunctionCallInfo fcinfo, int consumer, int min_idle, int justid, ClaimSpec *spec)
{
	NameArg		name = arg_name(fcinfo, consumer, "consumer");

	arg_not_null(fcinfo, min_idle, "min_idle");
	*spec = (ClaimSpec) {
		.consumer = name.name,
		.consumer_len = name.len,
		.min_idle = (uint64) arg_duration(fcinfo, min_idle, "min_idle"),
		.retrycount = -1,
		.justid = arg_bool(fcinfo, justid, false)
	};
}

const StreamNames *
arg_view_names(FunctionCallInfo fcinfo)
{
	StreamNames *names;
	Datum	   *elems = &fcinfo->args[0].value;
	bool	   *nulls = &fcinfo->args[0].isnull;
	int			n = 1;

	if (!arg_given(fcinfo, 0))
		return NULL;
	if (type_is_array(get_fn_expr_argtype(fcinfo->flinfo, 0)))
		n = arg_array(fcinfo, 0, "stream", &elems, &nulls);
	names = palloc0(sizeof(StreamNames));
	names->keys = palloc(n * sizeof(KeyArg));
	for (int i = 0; i < n; i++)
	{
		const text *name = nulls[i] ? NULL : DatumGetTextPP(elems[i]);

		if (name != NULL && VARSIZE_ANY_EXHDR(name) <= STREAM_NAME_MAX)
			APPEND(names->keys, names->n, n) = (KeyArg) {VARDATA_ANY(name), VARSIZE_ANY_EXHDR(name)};
	}
	return names;
}

/* --- rows --- */

bool
view_limit_reached(FunctionCallInfo fcinfo)
{
	const ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	return arg_given(fcinfo, 1) && tuplestore_tuple_count(rsinfo->setResult) >= PG_GETARG_INT64(1);
}

void
put_columns(FunctionCallInfo fcinfo, const Datum *values, const bool *nulls, int n)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	/* the install script of an older version may know fewer columns */
	StrmAssert(rsinfo->setDesc->natts <= n);
	rowstore_put(rsinfo, values, nulls);
}

Datum
name_datum(const char *s, uint32 len)
{
	return PointerGetDatum(cstring_to_text_with_len(s, len));
}
