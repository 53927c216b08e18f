/*
 * xwaitmany.c
 *	  xwaitgroup_many and xwake.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/array.h"

#include "api/client.h"
#include "api/wait_many.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

/* The elements of a list that has one for each of n keys. */
static Datum *
arg_per_key(FunctionCallInfo fcinfo, int arg, const char *name, int n)
{
	Datum	   *elements;
	int			length = arg_array(fcinfo, arg, name, &elements, NULL);

	if (length != n)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("%s and keys must have the same length", name),
				 errdetail("Their lengths are %d and %d.", length, n)));
	return elements;
}

/* A copy, since the arguments may not outlast the transaction. */
static NameArg
copy_name(Datum name, const char *what)
{
	const text *copy = DatumGetTextPCopy(name);

	return api_name(VARDATA_ANY(copy), VARSIZE_ANY_EXHDR(copy), what);
}

static WaitedGroup *
arg_waited_groups(FunctionCallInfo fcinfo, int *count)
{
	Datum	   *keys;
	int			n = arg_array(fcinfo, 0, "keys", &keys, NULL);
	const Datum *names = arg_per_key(fcinfo, 1, "grps", n);
	const Datum *consumers = PG_ARGISNULL(3) ? NULL : arg_per_key(fcinfo, 3, "consumers", n);
	const Datum *skips = PG_ARGISNULL(4) ? NULL : arg_per_key(fcinfo, 4, "skip_suspects", n);
	WaitedGroup *groups = palloc0(n * sizeof(WaitedGroup));

	for (int i = 0; i < n; i++)
	{
		groups[i].group.key = key_from_text(DatumGetTextPCopy(keys[i]));
		groups[i].group.name = copy_name(names[i], "grp");
		if (consumers != NULL)
			groups[i].consumer = copy_name(consumers[i], "consumer");
		groups[i].skip_suspects = skips != NULL && DatumGetBool(skips[i]);
	}
	*count = n;
	return groups;
}

static Datum
ready_positions(const WaitedGroup *groups, int n)
{
	Datum	   *positions = palloc(n * sizeof(Datum));
	int			nready = 0;

	for (int i = 0; i < n; i++)
		if (groups[i].ready)
			positions[nready++] = Int32GetDatum(i + 1);
	return PointerGetDatum(construct_array(positions, nready, INT4OID, sizeof(int32), true,
										   TYPALIGN_INT));
}

/* CALL xwaitgroup_many(keys, grps, timeout, consumers, skip_suspects, token, INOUT ready) */
PG_FUNCTION_INFO_V1(stream_xwaitgroup_many);
Datum
stream_xwaitgroup_many(PG_FUNCTION_ARGS)
{
	Blocking	blocking = client_blocking(arg_duration(fcinfo, 2, "timeout"), SPI_commit);
	uint64		token = (uint64) arg_int64(fcinfo, 5, 0);
	int			n;
	WaitedGroup *groups = arg_waited_groups(fcinfo, &n);
	TupleDesc	desc;
	Datum		ready;
	bool		isnull = false;

	require_execute("xwaitgroup", "stream_xwaitgroup");
	refuse_atomic(fcinfo, "xwaitgroup_many", "xreadgroup_many");
	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	desc = BlessTupleDesc(desc);

	(void) SPI_connect_ext(SPI_OPT_NONATOMIC);
	api_wait_groups(groups, n, token, &blocking);
	SPI_finish();
	ready = ready_positions(groups, n);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(desc, &ready, &isnull)));
}

/* xwake(key, grp, token) */
PG_FUNCTION_INFO_V1(stream_xwake);
Datum
stream_xwake(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_execute("xwaitgroup", "stream_xwaitgroup");
	arg_not_null(fcinfo, 2, "token");
	PG_RETURN_BOOL(api_wake(group, (uint64) PG_GETARG_INT64(2)));
}
