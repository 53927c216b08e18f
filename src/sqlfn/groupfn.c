/*
 * groupfn.c
 *	  What the SQL functions of consumer groups share: arguments and rows.
 */
#include "postgres.h"

#include "utils/builtins.h"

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

/* --- rows --- */

void
put_columns(FunctionCallInfo fcinfo, const Datum *values, const bool *nulls, int n)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	/* the install script of an older version may know fewer columns */
	Assert(rsinfo->setDesc->natts <= n);
	rowstore_put(rsinfo, values, nulls);
}

Datum
name_datum(const char *s, uint32 len)
{
	return PointerGetDatum(cstring_to_text_with_len(s, len));
}
