/*
 * xgroup.c
 *	  xgroup_create, xgroup_set, xgroup_setid, xgroup_destroy,
 *	  xgroup_createconsumer, xgroup_delconsumer: Redis' XGROUP.
 *
 * All need UPDATE on the stream.  A missing stream is 42704, so is a missing
 * group where one is needed.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/timestamp.h"

#include "api/group_admin.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

/*
 * xgroup_create(key, grp, pos, mkstream, entries_read, in_order, if_not_exists):
 * XGROUP CREATE.
 *
 * pos: entries after it will be delivered; an id, a time, `$` (what is added
 * from now on); NULL is 0.  mkstream: makes the stream if it is missing, by
 * the rules of xcreate.  in_order false: entries committed below the cursor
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

/* An array of pauses; an empty one is none at all. */
static const Backoff *
arg_backoff(FunctionCallInfo fcinfo, int n)
{
	int64	   *ms;
	Datum	   *pauses;
	bool	   *nulls;
	int			npauses;

	deconstruct_array(PG_GETARG_ARRAYTYPE_P(n), INTERVALOID, sizeof(Interval), false, TYPALIGN_DOUBLE,
					  &pauses, &nulls, &npauses);
	ms = palloc(npauses * sizeof(int64));
	for (int i = 0; i < npauses; i++)
	{
		if (nulls[i])
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("backoff must not contain NULL")));
		ms[i] = duration_ms(DatumGetIntervalP(pauses[i]), "backoff");
	}
	return api_backoff(ms, npauses);
}

static const OrderKey *
arg_order_key(FunctionCallInfo fcinfo, int n)
{
	text	   *name = PG_GETARG_TEXT_PP(n);

	return api_order_key("order_key", VARDATA_ANY(name), VARSIZE_ANY_EXHDR(name));
}

/*
 * xgroup_set(key, grp, retry, max_deliveries, dead_letter, in_order, backoff,
 * paused, order_key): the group's policy.  Not in Redis.
 *
 * NULL leaves alone, at least one must be given.  retry: entries pending for
 * longer are handed out again; 0: never.  max_deliveries: entries delivered so often
 * are parked, or with dead_letter move to that stream; 0: no limit; '': none.
 * Needs INSERT on that stream if it is there.  backoff: pauses of an entry after
 * each failure, '{}': none.  paused: the group hands out nothing.  order_key: of each
 * value of this field at most one entry is out; '': none.
 * 22004, 22023, 42704, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xgroup_set);
Datum
stream_xgroup_set(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	PolicyChange change = {0};

	if (arg_given(fcinfo, 2))
		change.to[OPT_RETRY] = given_number(arg_duration(fcinfo, 2, "retry"));
	if (arg_given(fcinfo, 3))
		change.to[OPT_MAX_DELIVERIES] = given_number(PG_GETARG_INT64(3));
	if (arg_given(fcinfo, 4))
		change.to[OPT_DEAD_LETTER] = given_stream(key_from_text(PG_GETARG_TEXT_PP(4)));
	if (arg_given(fcinfo, 5))
		change.to[OPT_IN_ORDER] = given_number(PG_GETARG_BOOL(5));
	if (arg_given(fcinfo, 6))
		change.to[OPT_BACKOFF] = given_backoff(arg_backoff(fcinfo, 6));
	if (arg_given(fcinfo, 7))
		change.to[OPT_PAUSED] = given_number(PG_GETARG_BOOL(7));
	if (arg_given(fcinfo, 8))
		change.to[OPT_ORDER_KEY] = given_field(arg_order_key(fcinfo, 8));
	api_group_set(group, change);
	PG_RETURN_VOID();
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

/* xgroup_set_consumer_ttl(key, grp, ttl).  22023, 22004, 42704, 42501. */
PG_FUNCTION_INFO_V1(stream_xgroup_set_consumer_ttl);
Datum
stream_xgroup_set_consumer_ttl(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	PolicyChange change = {.to[OPT_CONSUMER_TTL] = given_number(arg_duration(fcinfo, 2, "ttl"))};

	arg_not_null(fcinfo, 2, "ttl");
	require_execute("xgroup_set", "stream_xgroup_set");
	require_execute("xgroup_delconsumer", "stream_xgroup_delconsumer");
	api_group_set(group, change);
	PG_RETURN_VOID();
}
