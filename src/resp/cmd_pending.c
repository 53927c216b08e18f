/*
 * cmd_pending.c
 *	  Commands on pending entries: XACK, XACKDEL, XNACK, XCLAIM, XAUTOCLAIM and XPENDING.
 */
#include "postgres.h"

#include "api/consume.h"
#include "api/inspect.h"
#include "api/pending.h"
#include "resp/reply.h"

#define AUTOCLAIM_COUNT_MAX	(PG_INT64_MAX / 16)

void
cmd_xack(RespCall *call)
{
	GroupRef	group = call_group(call, 1);
	StreamIds  *ids = call_try_ids(call, 3, call->argc - 3);

	/* Redis looks for the group before it parses the ids. */
	if (ids == NULL && api_ack_finds_group(group))
		fail_id();
	reply_int(call, ids != NULL ? api_ack(group, ids) : 0);
}

void
cmd_xackdel(RespCall *call)
{
	Refs		refs;
	StreamIds  *ids = call_id_list(call, 3, &refs);

	reply_int_array(call, api_ack_delete(call_group(call, 1), ids, refs), ids->count);
}

void
cmd_xnack(RespCall *call)
{
	NackSpec	spec = {.delay = -1};
	OptInt		retrycount = {0};
	StreamIds  *ids = NULL;

	if (call_is(call, 3, "FAIL"))
		spec.mode = NACK_FAIL;
	else if (call_is(call, 3, "FATAL"))
		spec.mode = NACK_FATAL;
	else if (!call_is(call, 3, "SILENT"))
		fail("ERR mode must be SILENT, FAIL, or FATAL");
	for (int i = 4; i < call->argc; i++)
	{
		if (call_option(call, i, "IDS", 1))
		{
			int64		count = call_int_min(call, ++i, 1, "numids must be a positive integer");

			if (count >= call->argc - i)
				fail("ERR number of IDs doesn't match numids");
			ids = call_ids(call, i + 1, (int) count);
			i += (int) count;
		}
		else if (call_option(call, i, "RETRYCOUNT", 1))
			retrycount = (OptInt) {true, call_int(call, ++i, NULL)};
		else if (call_is(call, i, "FORCE"))
			spec.force = true;
		else
			fail("ERR Unrecognized XNACK option '%s'", call_shown(call, i));
		if (retrycount.value < 0)
			fail("ERR Invalid RETRYCOUNT value, must be >= 0");
	}
	if (ids == NULL)
		fail("ERR syntax error, expected IDS keyword");
	reply_int(call, api_nack(call_group(call, 1), ids, spec, retrycount));
}

/* --- claims --- */

static uint64
clamp_idle(int64 ms)
{
	return (uint64) Min(Max(ms, 0), DURATION_MAX_MS);
}

static ClaimSpec
parse_claimer(const RespCall *call, const char *bad_min_idle)
{
	NameArg		consumer = call_name(call, 3, "consumer");

	return (ClaimSpec) {
		consumer.name, consumer.len, clamp_idle(call_int(call, 4, bad_min_idle)), .retrycount = -1
	};
}

/* The last of IDLE and TIME counts, and a time before 1970 means now. */
static void
parse_claim_option(const RespCall *call, int *i, ClaimRequest *request)
{
	int64		value;

	if (call_is(call, *i, "FORCE"))
		request->spec.force = true;
	else if (call_is(call, *i, "JUSTID"))
		request->spec.justid = true;
	else if (call_option(call, *i, "IDLE", 1))
	{
		value = call_int(call, ++*i, "Invalid IDLE option argument for XCLAIM");
		request->idle = value >= 0 && (uint64) value <= strm_now_ms() ? value : -1;
		request->at.given = false;
	}
	else if (call_option(call, *i, "TIME", 1))
	{
		value = call_int(call, ++*i, "Invalid TIME option argument for XCLAIM");
		request->at = (OptInt) {value >= 0, timestamptz_from_ms((uint64) value)};
		request->idle = -1;
	}
	else if (call_option(call, *i, "RETRYCOUNT", 1))
	{
		value = call_int(call, ++*i, "Invalid RETRYCOUNT option argument for XCLAIM");
		request->retrycount = (OptInt) {value >= 0, Max(value, 0)};
	}
	else if (call_option(call, *i, "LASTID", 1))
		request->spec.last_id = call_id(call, ++*i);
	else
		fail("ERR Unrecognized XCLAIM option '%s'", call_shown(call, *i));
}

void
cmd_xclaim(RespCall *call)
{
	ClaimRequest request = {parse_claimer(call, "Invalid min-idle-time argument for XCLAIM"), -1};
	EntryArray	entries = entry_array_begin(call);
	int			ids_end = 5;
	StreamId	id;

	while (ids_end < call->argc && call_try_id(call, ids_end, &id))
		ids_end++;
	for (int i = ids_end; i < call->argc; i++)
		parse_claim_option(call, &i, &request);
	api_claim(call_group(call, 1), call_ids(call, 5, ids_end - 5), &request, &entries.sink);
	entry_array_end(&entries);
}

/* The reply has the cursor first and the deleted ids last, so both are added afterwards. */
typedef struct ClaimedPage
{
	EntrySink	sink;
	EntryArray	entries;
	StringInfoData deleted;		/* an array of StreamId */
} ClaimedPage;

static void
put_claimed(EntrySink *sink, int key, const NodeEntry *entry, const Given *given)
{
	ClaimedPage *page = (ClaimedPage *) sink;

	if (given->gone)
		appendBinaryStringInfo(&page->deleted, (const char *) &given->id, sizeof(StreamId));
	else
		page->entries.sink.put(&page->entries.sink, key, entry, given);
}

void
cmd_xautoclaim(RespCall *call)
{
	ClaimSpec	spec = parse_claimer(call, "Invalid min-idle-time argument for XAUTOCLAIM");
	StreamId	cursor = call_bound(call, 5, false);
	OptInt		count = {0};
	ClaimedPage page = {{put_claimed}};
	int			ndeleted;

	for (int i = 6; i < call->argc; i++)
	{
		if (call_option(call, i, "COUNT", 1))
			count = (OptInt) {true, call_int_min(call, ++i, 1, "COUNT must be > 0")};
		else if (call_is(call, i, "JUSTID"))
			spec.justid = true;
		else
			fail_syntax();
		if (count.value > AUTOCLAIM_COUNT_MAX)
			fail("ERR COUNT must be > 0");
	}
	reply_array(call, 3);
	page.entries = entry_array_begin(call);
	initStringInfo(&page.deleted);
	cursor = api_autoclaim_page(call_group(call, 1), spec, cursor, count, &page.sink);
	entry_array_end(&page.entries);
	reply_id_at(call, page.entries.position, cursor);
	ndeleted = page.deleted.len / (int) sizeof(StreamId);
	reply_array(call, ndeleted);
	for (int i = 0; i < ndeleted; i++)
		reply_id(call, ((const StreamId *) page.deleted.data)[i]);
}

/* --- XPENDING --- */

static void
reply_pending_summary(RespCall *call, GroupRef group)
{
	GroupView	view;
	ConsumerView *consumers;
	int			nconsumers = api_pending_summary(group, &view, &consumers);
	int			listed = 0;
	int			position;

	reply_array(call, 4);
	reply_int(call, (int64) view.pending);
	if (view.pending == 0)
	{
		reply_null(call);
		reply_null(call);
		reply_null_array(call);
		return;
	}
	reply_id(call, view.min_id);
	reply_id(call, view.max_id);
	position = reply_position(call);
	for (int i = 0; i < nconsumers; i++)
	{
		if (consumers[i].pending == 0)
			continue;
		reply_array(call, 2);
		reply_bulk(call, consumers[i].name, consumers[i].len);
		reply_string(call, psprintf(UINT64_FORMAT, consumers[i].pending));
		listed++;
	}
	reply_array_at(call, position, listed);
}

/* "[IDLE ms] start end count [consumer]"; Redis ignores two further arguments. */
static PendingRequest
parse_pending_range(const RespCall *call)
{
	PendingRequest request = {0};
	int			start = 3;

	if (call->argc < 6 || call->argc > 9)
		fail_syntax();
	if (call_is(call, 3, "IDLE"))
	{
		request.min_idle = clamp_idle(call_int(call, 4, NULL));
		start = 5;
	}
	if (start + 2 >= call->argc)
		fail_syntax();
	request.count = call_int(call, start + 2, NULL);
	request.from = call_bound(call, start, false);
	request.to = call_bound(call, start + 1, true);
	if (start + 3 < call->argc)
		request.consumer = call_name(call, start + 3, "consumer");
	return request;
}

static void
reply_record(void *call, const PendingView *row, uint64 now)
{
	reply_array(call, 4);
	reply_id(call, row->id);
	reply_bulk(call, row->owned ? row->consumer : "", row->owned ? row->consumer_len : 0);
	reply_int(call, row->owned ? (int64) (now - Min(now, row->time)) : -1);
	reply_int(call, (int64) row->deliveries);
}

void
cmd_xpending(RespCall *call)
{
	GroupRef	group = call_group(call, 1);
	PendingRequest request;
	int			position = reply_position(call);

	if (call->argc == 3)
	{
		reply_pending_summary(call, group);
		return;
	}
	request = parse_pending_range(call);
	reply_array_at(call, position, api_each_pending(group, &request, reply_record, call));
}
