/*
 * xgroup.c
 *	  xgroup_create, xgroup_setid, xgroup_destroy,
 *	  xgroup_createconsumer, xgroup_delconsumer: Redis' XGROUP.
 *
 * All need UPDATE on the stream.  A missing stream is 42704, so is a missing
 * group where one is needed.
 */
#include "postgres.h"

#include "api/group_admin.h"
#include "sqlfn/groupfn.h"

/*
 * xgroup_create(key, grp, pos, mkstream, entries_read, in_order, if_not_exists):
 * XGROUP CREATE.
 *
 * pos: entries after it will be delivered; an id, a time, `$` (what is added
 * from now on); NULL is 0.  mkstream: makes the stream if it is missing, by
 * the rules of xdeclare.  in_order false: entries committed below the cursor
 * are delivered too.  Result: false if the group was there and that is
 * allowed.  42710, 42704, 22023, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_create);
Datum
stream_xgroup_create(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	GroupOptions options = {
		.pos = PG_ARGISNULL(2) ? NULL : PG_GETARG_STREAMPOS(2),
		.mkstream = arg_bool(fcinfo, 3, false),
		.entries_read = arg_int64(fcinfo, 4, -1),
		.in_order = arg_bool(fcinfo, 5, true),
		.if_not_exists = arg_bool(fcinfo, 6, false)
	};

	PG_RETURN_BOOL(api_group_create(group, &options));
}

/*
 * xgroup_setid(key, grp, pos, entries_read): XGROUP SETID.
 *
 * Sets the cursor, both ways; pending entries stay.  pos also `-` and `+`.
 * 42704, 22023, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_setid);
Datum
stream_xgroup_setid(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	arg_not_null(fcinfo, 2, "pos");
	api_group_setid(group, *PG_GETARG_STREAMPOS(2), arg_int64(fcinfo, 3, -1));
	PG_RETURN_VOID();
}

/*
 * xgroup_destroy(key, grp): XGROUP DESTROY.  False if there was no such group;
 * 42704 if there is no such stream, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_destroy);
Datum
stream_xgroup_destroy(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(api_group_destroy(arg_group(fcinfo)));
}

/*
 * xgroup_createconsumer(key, grp, consumer): XGROUP CREATECONSUMER.  False if
 * it was there.  42704, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_createconsumer);
Datum
stream_xgroup_createconsumer(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	NameArg		consumer = arg_name(fcinfo, 2, "consumer");

	PG_RETURN_BOOL(api_consumer_create(group, consumer));
}

/*
 * xgroup_delconsumer(key, grp, consumer, release): XGROUP DELCONSUMER.
 *
 * Result: how many entries it had pending; they are released to the group, or
 * (release false) no longer pending, as in Redis.  0 if there was no such
 * consumer.  42704, 42622, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_delconsumer);
Datum
stream_xgroup_delconsumer(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	NameArg		consumer = arg_name(fcinfo, 2, "consumer");

	PG_RETURN_INT64(api_consumer_delete(group, consumer, arg_bool(fcinfo, 3, true)));
}
