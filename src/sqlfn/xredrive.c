/*
 * xredrive.c
 *	  xredrive: deliver parked entries and dead letters again.
 */
#include "postgres.h"

#include "api/consume.h"
#include "sqlfn/groupfn.h"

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
	GroupRef	group = arg_group(fcinfo);

	PG_RETURN_INT64(api_redrive(group, arg_ids(fcinfo, 2, false), arg_optional(fcinfo, 3)));
}
