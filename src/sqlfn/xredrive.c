/*
 * xredrive.c
 *	  xredrive: deliver parked entries and dead letters again.
 */
#include "postgres.h"

#include "api/repair.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

static int64
redrive_call(FunctionCallInfo fcinfo, bool all_groups)
{
	GroupRef	group = arg_group(fcinfo);

	return api_redrive(group, arg_ids(fcinfo, 2, false), arg_optional(fcinfo, 3), all_groups);
}

/*
 * xredrive(key, grp, ids, count).  Not in Redis.
 *
 * Returns how many parked entries and dead letters were redriven.  ids are those of
 * the originals; NULL means all.  22023, 42704, 42622, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xredrive);
Datum
stream_xredrive(PG_FUNCTION_ARGS)
{
	PG_RETURN_INT64(redrive_call(fcinfo, false));
}

/* xredrive(key, grp, ids, count, all_groups) */
PG_FUNCTION_INFO_V1(stream_xredrive_0_5);
Datum
stream_xredrive_0_5(PG_FUNCTION_ARGS)
{
	require_execute("xredrive", "stream_xredrive");
	PG_RETURN_INT64(redrive_call(fcinfo, arg_bool(fcinfo, 4, false)));
}
