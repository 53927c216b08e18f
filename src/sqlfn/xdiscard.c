/*
 * xdiscard.c
 *	  xdiscard, xcancel, xskip, xrun and xreplace: repair jobs that no consumer holds.
 */
#include "postgres.h"

#include "api/repair.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

static void
require_discard(void)
{
	require_execute("xack", "stream_xack");
	require_execute("xdel", "stream_xdel");
}

/* xdiscard(key, grp, ids): how many dead jobs were discarded. */
PG_FUNCTION_INFO_V1(stream_xdiscard);
Datum
stream_xdiscard(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_discard();
	PG_RETURN_INT64(api_discard(group, arg_ids(fcinfo, 2, false)));
}

/* xcancel(key, grp, ids, all_groups): how many jobs were cancelled. */
PG_FUNCTION_INFO_V1(stream_xcancel);
Datum
stream_xcancel(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_discard();
	require_execute("xdiscard", "stream_xdiscard");
	PG_RETURN_INT64(api_cancel(group, arg_ids(fcinfo, 2, false), arg_bool(fcinfo, 3, false)));
}

/* xskip(key, grp, id): false unless the job was waiting or retrying. */
PG_FUNCTION_INFO_V1(stream_xskip);
Datum
stream_xskip(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_discard();
	require_execute("xdiscard", "stream_xdiscard");
	require_execute("xcancel", "stream_xcancel");
	arg_not_null(fcinfo, 2, "id");
	PG_RETURN_BOOL(api_skip(group, PG_GETARG_STREAMID(2)));
}

/* xrun(key, grp, ids, all_groups): how many jobs were made due. */
PG_FUNCTION_INFO_V1(stream_xrun);
Datum
stream_xrun(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_execute("xnack", "stream_xnack");
	require_execute("xredrive", "stream_xredrive");
	PG_RETURN_INT64(api_run(group, arg_ids(fcinfo, 2, false), arg_bool(fcinfo, 3, false)));
}

/* xreplace(key, grp, id, fields, all_groups): the id of the new entry. */
PG_FUNCTION_INFO_V1(stream_xreplace);
Datum
stream_xreplace(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	StreamId	added;

	require_discard();
	require_execute("xadd", "stream_xadd");
	arg_not_null(fcinfo, 2, "id");
	arg_not_null(fcinfo, 3, "fields");
	added = api_replace(group, PG_GETARG_STREAMID(2), PG_GETARG_STREAMFIELDS(3),
						arg_bool(fcinfo, 4, false));
	PG_RETURN_STREAMID(added);
}
