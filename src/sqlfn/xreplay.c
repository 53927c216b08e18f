/*
 * xreplay.c
 *	  xreplay: run the finished and dead jobs of a range again.
 */
#include "postgres.h"

#include "api/repair.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

/* A NULL bound, as from a query that found nothing, must not stand for the whole stream. */
static const StreamPos *
arg_bound(FunctionCallInfo fcinfo, int n, const char *name)
{
	if (PG_ARGISNULL(n))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("%s must not be null", name),
				 errhint("Use '-' for the start of the stream, and '+' for its end.")));
	return PG_GETARG_STREAMPOS(n);
}

/*
 * xreplay(key, grp, start, stop).  Not in Redis.
 *
 * Returns how many jobs were redriven.  22004, 22023, 42704, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xreplay);
Datum
stream_xreplay(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	IdRange		range;

	require_execute("xredrive", "stream_xredrive");
	range.lo = streampos_start(arg_bound(fcinfo, 2, "start"));
	range.hi = streampos_stop(arg_bound(fcinfo, 3, "stop"));
	PG_RETURN_INT64(api_replay(group, range));
}
