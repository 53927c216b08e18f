/*
 * xinfo.c
 *	  xinfo_stream, xinfo_stream_full, xinfo_groups, xinfo_consumers: Redis'
 *	  XINFO.
 *
 * A stream is shown as jsonb.  Keys and their order are those of XINFO STREAM.
 * All need SELECT on the stream; a stream or group that is missing is 42704.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/numeric.h"

#include "api/fetch.h"
#include "api/inspect.h"
#include "sqlfn/groupfn.h"

static void
push_key(JsonbInState *state, const char *key)
{
	JsonbValue	v = {.type = jbvString};

	v.val.string.val = unconstify(char *, key);
	v.val.string.len = strlen(key);
	pushJsonbValue(state, WJB_KEY, &v);
}

static void
push_text(JsonbInState *state, JsonbIteratorToken tok, const char *s, int len)
{
	JsonbValue	v = {.type = jbvString};

	v.val.string.val = unconstify(char *, s);
	v.val.string.len = len;
	pushJsonbValue(state, tok, &v);
}

/* A number under a key, or (NULL) as the next element. */
static void
push_number(JsonbInState *state, const char *key, int64 n)
{
	JsonbValue	v = {.type = jbvNumeric};

	if (key != NULL)
		push_key(state, key);
	v.val.numeric = int64_to_numeric(n);
	pushJsonbValue(state, key != NULL ? WJB_VALUE : WJB_ELEM, &v);
}

static void
push_id(JsonbInState *state, const char *key, StreamId id)
{
	char	   *s = psprintf(UINT64_FORMAT "-" UINT64_FORMAT, id.ms, id.seq);

	push_key(state, key);
	push_text(state, WJB_VALUE, s, strlen(s));
}

/* [id, [name, value, ...]] */
static void
push_entry(JsonbInState *state, const NodeEntry *e)
{
	StreamFields *f = entry_fields(e);
	char	   *s = psprintf(UINT64_FORMAT "-" UINT64_FORMAT, e->id.ms, e->id.seq);
	bool		is_name = true;

	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	push_text(state, WJB_ELEM, s, strlen(s));
	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	for (const uint8 *p = lp_first(streamfields_lp(f)); !lp_at_end(p); p = lp_next(p))
	{
		text	   *shown = streamfields_show(p, is_name);

		push_text(state, WJB_ELEM, VARDATA_ANY(shown), VARSIZE_ANY_EXHDR(shown));
		is_name = !is_name;
	}
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
	pfree(f);
}

/* The first or last entry under a key, or null. */
static void
push_outermost(JsonbInState *state, const char *key, Target *t, bool last)
{
	Reader	   *r = reader_open(t, STREAMID_MIN, STREAMID_MAX, last, 1);
	NodeEntry	e;

	push_key(state, key);
	if (reader_next(r, &e))
		push_entry(state, &e);
	else
	{
		JsonbValue	null = {.type = jbvNull};

		pushJsonbValue(state, WJB_VALUE, &null);
	}
	reader_close(r);
}

/* The first `count` entries, 0: all of them. */
static void
push_entries(JsonbInState *state, Target *t, int64 count)
{
	Reader	   *r = reader_open(t, STREAMID_MIN, STREAMID_MAX, false, count);
	NodeEntry	e;

	push_key(state, "entries");
	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	for (int64 n = 0; (count == 0 || n < count) && reader_next(r, &e); n++)
		push_entry(state, &e);
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
	reader_close(r);
}

/* A number, or null where it is unknown. */
static void
push_known(JsonbInState *state, const char *key, int64 n)
{
	JsonbValue	null = {.type = jbvNull};

	if (n >= 0)
	{
		push_number(state, key, n);
		return;
	}
	push_key(state, key);
	pushJsonbValue(state, WJB_VALUE, &null);
}

static void
push_name(JsonbInState *state, const char *name, uint32 len)
{
	push_key(state, "name");
	push_text(state, WJB_VALUE, name, len);
}

/* The first `count` pending records of a group, or of one of its consumers.
 * Each is [id, owner ("" of a released one), time of delivery in ms,
 * deliveries]; for a consumer without the owner. */
static void
push_pending(JsonbInState *state, GroupTarget *gt, int64 count, const ConsumerView *of)
{
	PendingView *rows;
	int			n = strm_pending_view(gt, STREAMID_MIN, STREAMID_MAX, count == 0 ? PG_INT64_MAX : count,
									  of ? of->name : NULL, of ? of->len : 0, of != NULL, 0, &rows);

	push_key(state, "pending");
	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	for (int i = 0; i < n; i++)
	{
		char	   *id = psprintf(UINT64_FORMAT "-" UINT64_FORMAT, rows[i].id.ms, rows[i].id.seq);

		pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
		push_text(state, WJB_ELEM, id, strlen(id));
		if (of == NULL)
			push_text(state, WJB_ELEM, rows[i].consumer ? rows[i].consumer : "", rows[i].consumer_len);
		push_number(state, NULL, rows[i].owned ? (int64) strm_clock_shown(rows[i].time) : 0);
		push_number(state, NULL, (int64) rows[i].deliveries);
		pushJsonbValue(state, WJB_END_ARRAY, NULL);
	}
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
}

static void
push_consumers(JsonbInState *state, GroupTarget *gt, int64 count)
{
	ConsumerView *consumers;
	int			n = strm_consumers_view(gt, &consumers);

	push_key(state, "consumers");
	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	for (int i = 0; i < n; i++)
	{
		ConsumerView *c = &consumers[i];

		pushJsonbValue(state, WJB_BEGIN_OBJECT, NULL);
		push_name(state, c->name, c->len);
		push_number(state, "seen-time", (int64) strm_clock_shown(c->seen));
		push_number(state, "active-time", c->active == 0 ? -1 : (int64) strm_clock_shown(c->active));
		push_number(state, "pel-count", c->pending);
		push_pending(state, gt, count, c);
		pushJsonbValue(state, WJB_END_OBJECT, NULL);
	}
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
}

/* The groups in full. */
static void
push_groups(JsonbInState *state, Target *t, int64 count)
{
	GroupView  *groups;
	int			n = strm_groups_view(t, &groups);

	push_key(state, "groups");
	pushJsonbValue(state, WJB_BEGIN_ARRAY, NULL);
	for (int i = 0; i < n; i++)
	{
		GroupView  *g = &groups[i];
		GroupTarget gt = {*t, g->name, g->len};

		pushJsonbValue(state, WJB_BEGIN_OBJECT, NULL);
		push_name(state, g->name, g->len);
		push_id(state, "last-delivered-id", g->cursor);
		push_known(state, "entries-read", g->entries_read);
		push_number(state, "lag", g->lag);
		push_number(state, "pel-count", g->pending);
		push_number(state, "nacked-count", g->released);
		push_pending(state, &gt, count, NULL);
		push_consumers(state, &gt, count);
		pushJsonbValue(state, WJB_END_OBJECT, NULL);
	}
	pushJsonbValue(state, WJB_END_ARRAY, NULL);
}

static void
push_limits(JsonbInState *state, const StreamLimits *l)
{
	const char *refs = l->flags & LIMITS_ACKED ? "ACKED" : "DELREF";
	JsonbValue	deletes = {.type = jbvBool};

	push_number(state, "maxlen", l->maxlen);
	push_number(state, "maxage", l->maxage);
	push_number(state, "maxbytes", l->maxbytes);
	push_key(state, "refs");
	push_text(state, WJB_VALUE, refs, strlen(refs));
	deletes.val.boolean = (l->flags & LIMITS_DELETE_ACKED) != 0;
	push_key(state, "delete-acked");
	pushJsonbValue(state, WJB_VALUE, &deletes);
}

/* Find the stream and begin the answer with what both forms tell.  42704 if
 * it is missing. */
static void
info_begin(JsonbInState *state, const char *command, KeyArg key, Target *t)
{
	View		v;

	api_stream_info(command, key, t, &v);
	pushJsonbValue(state, WJB_BEGIN_OBJECT, NULL);
	push_number(state, "length", v.length);
	push_number(state, "radix-tree-keys", v.nodes);
	push_number(state, "radix-tree-nodes", v.rax_nodes);
	push_id(state, "last-generated-id", v.last_id);
	push_id(state, "max-deleted-entry-id", v.max_deleted_id);
	push_number(state, "entries-added", v.entries_added);
	push_id(state, "recorded-first-entry-id", api_first_id(t));
	push_number(state, "idmp-duration", v.idmp_duration);
	push_number(state, "idmp-maxsize", v.idmp_maxsize);
	push_number(state, "pids-tracked", v.producers);
	push_number(state, "iids-tracked", v.iids);
	push_number(state, "iids-added", v.iids_added);
	push_number(state, "iids-duplicates", v.iids_duplicates);
	push_number(state, "node-max-bytes", v.node_max_bytes);
	push_number(state, "node-max-entries", v.node_max_entries);
	if (!limits_none(&v.limits))
		push_limits(state, &v.limits);
}

static Datum
info_end(JsonbInState *state)
{
	pushJsonbValue(state, WJB_END_OBJECT, NULL);
	return JsonbPGetDatum(JsonbValueToJsonb(state->result));
}

/*
 * xinfo_stream(key): XINFO STREAM.
 */
PG_FUNCTION_INFO_V1(stream_xinfo_stream);
Datum
stream_xinfo_stream(PG_FUNCTION_ARGS)
{
	JsonbInState state = {0};
	Target		t;
	GroupView  *groups;

	info_begin(&state, "xinfo_stream()", arg_key(fcinfo, 0), &t);
	push_number(&state, "groups", strm_groups_view(&t, &groups));
	push_outermost(&state, "first-entry", &t, false);
	push_outermost(&state, "last-entry", &t, true);
	return info_end(&state);
}

#define FULL_COUNT		10

/*
 * xinfo_stream_full(key, count): XINFO STREAM FULL.  As Redis has it, 0 is all
 * entries and a negative count the default.
 */
PG_FUNCTION_INFO_V1(stream_xinfo_stream_full);
Datum
stream_xinfo_stream_full(PG_FUNCTION_ARGS)
{
	int64		count = arg_int64(fcinfo, 1, FULL_COUNT);
	JsonbInState state = {0};
	Target		t;

	info_begin(&state, "xinfo_stream_full()", arg_key(fcinfo, 0), &t);
	if (count < 0)
		count = FULL_COUNT;
	push_entries(&state, &t, count);
	push_groups(&state, &t, count);
	return info_end(&state);
}

/*
 * xinfo_groups(key): XINFO GROUPS.
 *
 * Rows in order of name: name, consumers, pending, last_delivered_id,
 * entries_read, lag as in Redis (lag is never NULL, entries_read is if it is
 * not known).  Then how many of the pending are released, how many entries are
 * in flight in open transactions, and the policy (NULL: none).  Last, what the
 * group has done since it was made: first deliveries, redeliveries,
 * acknowledgements, dead letters.  42704, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xinfo_groups);
Datum
stream_xinfo_groups(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	GroupView  *views;
	int			n;

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	n = api_groups(key, &views);
	for (int i = 0; i < n; i++)
	{
		Datum		values[GROUP_COLUMNS];
		bool		nulls[GROUP_COLUMNS];

		group_row(&views[i], values, nulls);
		put_row(fcinfo, values, nulls);
	}
	return (Datum) 0;
}

/*
 * xinfo_consumers(key, grp): XINFO CONSUMERS.
 *
 * Rows in order of name: name, pending, idle (since it asked last), inactive
 * (since it was given something last; NULL: never).  42704, 42622, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xinfo_consumers);
Datum
stream_xinfo_consumers(PG_FUNCTION_ARGS)
{
	uint64		now;
	ConsumerView *views;
	int			n;

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	n = api_consumers(arg_group(fcinfo), &views);
	now = strm_now_ms();
	for (int i = 0; i < n; i++)
	{
		Datum		values[CONSUMER_COLUMNS];
		bool		nulls[CONSUMER_COLUMNS];

		consumer_row(&views[i], now, values, nulls);
		put_row(fcinfo, values, nulls);
	}
	return (Datum) 0;
}
