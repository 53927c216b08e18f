/*
 * cmd_xgroup.c
 *	  The subcommands of XGROUP.
 */
#include "postgres.h"

#include "api/group_admin.h"
#include "api/horizon.h"
#include "resp/isolation.h"
#include "resp/reply.h"

static GroupOptions
parse_group_options(const RespCall *call, bool creates)
{
	GroupOptions options = {.entries_read = -1, .in_order = true};

	for (int i = 5; i < call->argc; i++)
	{
		if (creates && call_is(call, i, "MKSTREAM"))
			options.mkstream = true;
		else if (call_option(call, i, "ENTRIESREAD", 1))
			options.entries_read = call_int(call, ++i, NULL);
		else
			fail_subcommand_syntax(call);
		if (options.entries_read < -1)
			fail("ERR value for ENTRIESREAD must be positive or -1");
	}
	return options;
}

/* "$" stops before an open transaction, and the group would get older entries above that. */
static StreamPos
resolve_position(const RespCall *call)
{
	const StreamId *seen = isolation_seen(call, call_raw_key(call, 2));

	if (!call_is(call, 4, "$"))
		return (StreamPos) {.id = call_id(call, 4), .kind = POS_ID};
	if (seen != NULL && api_committed_above(call_key(call, 2), *seen))
		return (StreamPos) {.id = *seen, .kind = POS_ID};
	if (!call->in_exec && !call->wait_cancelled)
		isolation_await_end(call_key(call, 2));
	return (StreamPos) {.kind = POS_LAST};
}

void
cmd_xgroup_create(RespCall *call)
{
	GroupOptions options = parse_group_options(call, true);
	StreamPos	pos = resolve_position(call);

	options.pos = &pos;
	(void) api_group_create(call_group(call, 2), &options);
	reply_status(call, "OK");
}

void
cmd_xgroup_setid(RespCall *call)
{
	GroupOptions options = parse_group_options(call, false);
	StreamPos	pos = {.kind = POS_MIN};

	if (call_is(call, 4, "+"))
		pos.kind = POS_MAX;
	else if (!call_is(call, 4, "-"))
		pos = resolve_position(call);
	api_group_setid(call_group(call, 2), pos, options.entries_read);
	reply_status(call, "OK");
}

void
cmd_xgroup_destroy(RespCall *call)
{
	reply_int(call, api_group_destroy(call_group(call, 2)));
}

void
cmd_xgroup_createconsumer(RespCall *call)
{
	reply_int(call, api_consumer_create(call_group(call, 2), call_name(call, 4, "consumer")));
}

void
cmd_xgroup_delconsumer(RespCall *call)
{
	NameArg		consumer = call_name(call, 4, "consumer");
	GroupRef	group = call_group(call, 2);

	/* A later command of the transaction would still see a consumer that leaves. */
	if (call->alone && api_consumer_leave_if_idle(group, consumer))
		reply_int(call, 0);
	else
		reply_int(call, api_consumer_delete(group, consumer, false));
}
