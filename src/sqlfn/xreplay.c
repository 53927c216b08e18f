/*
 * xreplay.c
 *	  xreplay: run the finished and dead jobs of a range or a list again.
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
 * Returns how many jobs were redriven.  22004, 22023, 42704, 42622, 42501, 53200, 55000.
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

/* xreplay(key, grp, ids).  NULL means none. */
PG_FUNCTION_INFO_V1(stream_xreplay_ids);
Datum
stream_xreplay_ids(PG_FUNCTION_ARGS)
{
	static const StreamIds none = {0};
	GroupRef	group = arg_group(fcinfo);

	require_execute("xredrive", "stream_xredrive");
	require_execute("xreplay", "stream_xreplay");
	PG_RETURN_INT64(api_replay_ids(group, PG_ARGISNULL(2) ? &none : PG_GETARG_STREAMIDS(2)));
}
