/*
 * cmd_transfer.c
 *	  DUMP, RESTORE and COPY.
 */
#include "postgres.h"

#include "common/int.h"

#include "api/expiry.h"
#include "api/fetch.h"
#include "api/transfer.h"
#include "resp/reply.h"

/* "DUMP key [VERSION version]"; the option is ours. */
void
cmd_dump(RespCall *call)
{
	const bytea *payload;

	if (call->argc != 2 && (call->argc != 4 || !call_is(call, 2, "VERSION")))
		fail_arity(call);
	payload = api_dump(call_key(call, 1), call->argc == 4 ? call_shown(call, 3) : NULL);
	if (payload != NULL)
		reply_bulk(call, VARDATA_ANY(payload), VARSIZE_ANY_EXHDR(payload));
	else
		reply_null(call);
}

void
cmd_restore(RespCall *call)
{
	bool		replace = false;
	bool		absolute = false;
	int64		deadline;

	for (int i = 4; i < call->argc; i++)
	{
		if (call_is(call, i, "REPLACE"))
			replace = true;
		else if (call_is(call, i, "ABSTTL"))
			absolute = true;
		else if (call_option(call, i, "IDLETIME", 1) || call_option(call, i, "FREQ", 1))
			(void) call_int(call, ++i, NULL);	/* hints for eviction, which does not exist */
		else
			fail_syntax();
	}
	deadline = call_int(call, 2, NULL);
	if (deadline < 0)
		fail("ERR Invalid TTL value, must be >= 0");
	if (deadline > 0 && !absolute && pg_add_s64_overflow(deadline, api_expiry_clock(), &deadline))
		fail("ERR invalid expire time in 'restore' command");
	api_restore(call_key(call, 1), call->argv[3].data, call->argv[3].len, replace, deadline);
	reply_status(call, "OK");
}

void
cmd_copy(RespCall *call)
{
	KeyArg		from = call_key(call, 1);
	KeyArg		to = call_key(call, 2);
	bool		replace = false;

	for (int i = 3; i < call->argc; i++)
	{
		if (call_is(call, i, "REPLACE"))
			replace = true;
		else if (!call_option(call, i, "DB", 1))
			fail_syntax();
		else if (call_int(call, ++i, NULL) != call->session->client.database)
			fail("ERR COPY to another database is not supported; use DUMP and RESTORE");
	}
	if (key_equal(from, to))
		fail("ERR source and destination objects are the same");
	reply_int(call, api_copy(from, to, replace));
}
