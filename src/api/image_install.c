/*
 * image_install.c
 *	  Filling a new stream from an image, with ordinary operations.
 *
 * Only an existing entry can become pending.  So a pending entry that was deleted is added as a
 * placeholder, and deleted again once the groups are there.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/builtins.h"

#include "api/image.h"
#include "api/produce.h"
#include "command/install.h"

/* --- entries --- */

static void
add_at(Target *t, StreamId id, const uint8 *fields)
{
	StreamPos	pos = {.kind = POS_ID, .id = id};
	bool		repeated;

	(void) strm_add(t, &pos, fields, NULL, false, &id, &repeated);
}

/* As after XSETID, a pending entry above the last id is forgotten. */
static Size
records_to_keep(const DumpInfo *info, const DumpGroup *g)
{
	Size		n = g->nrecords;

	while (n > 0 && sid_cmp(g->records[n - 1].id, info->last_id) > 0)
		n--;
	return n;
}

static int
pending_ids(const DumpInfo *info, StreamId **ids)
{
	Size		n = 0;

	for (Size i = 0; i < info->ngroups; i++)
		n += info->groups[i].nrecords;
	if (n > PG_INT32_MAX)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("stream has too many pending entries")));
	*ids = palloc_extended(Max(n, 1) * sizeof(StreamId), MCXT_ALLOC_HUGE);
	n = 0;
	for (const DumpGroup *g = info->groups; g < info->groups + info->ngroups; g++)
		for (Size i = 0, keep = records_to_keep(info, g); i < keep; i++)
			(*ids)[n++] = g->records[i].id;
	return strm_sort_ids(*ids, (int) n);
}

/* Of the pending ids, those that needed a placeholder remain in the array; returns how many. */
static int
install_entries(Target *t, EntrySource *entries, StreamId *pending, int npending)
{
	uint8		placeholder[LP_EMPTY_SIZE + 8];
	int			next = 0;
	int			nmissing = 0;
	bool		more = true;

	lp_init(placeholder);
	lp_append(placeholder, "", 0);
	lp_append(placeholder, "", 0);
	while (more)
	{
		StreamId	id = STREAMID_MIN;
		const uint8 *fields;

		CHECK_FOR_INTERRUPTS();
		more = entries->next(entries, &id, &fields);
		if (more && fields == NULL)
			continue;
		while (next < npending && (!more || sid_cmp(pending[next], id) < 0))
		{
			CHECK_FOR_INTERRUPTS();
			pending[nmissing] = pending[next++];
			add_at(t, pending[nmissing++], placeholder);
		}
		if (next < npending && sid_cmp(pending[next], id) == 0)
			next++;
		if (more)
			add_at(t, id, fields);
	}
	return nmissing;
}

/* --- idempotency keys --- */

static void
digest_of(DumpString s, uint8 *digest)
{
	bool		is_digest = s.len == DIGEST_TEXT_LEN &&
		memcmp(s.bytes, DIGEST_PREFIX, DIGEST_PREFIX_LEN) == 0;

	for (Size i = DIGEST_PREFIX_LEN; is_digest && i < s.len; i++)
		is_digest = isxdigit((unsigned char) s.bytes[i]);
	if (is_digest)
		hex_decode(s.bytes + DIGEST_PREFIX_LEN, 2 * IDMP_DIGEST, (char *) digest);
	else
		idempotency_digest("idempotency key", (KeyArg) {s.bytes, (uint32) s.len}, digest);
}

static int
compare_pair_ids(const void *a, const void *b)
{
	return sid_cmp(((const SetPair *) a)->id, ((const SetPair *) b)->id);
}

/* They are forgotten in the order of adding, so the oldest of all producers go first. */
static void
install_pairs(Target *t, const DumpInfo *info)
{
	SetPair    *pairs = palloc_extended(Max(info->npairs, 1) * sizeof(SetPair), MCXT_ALLOC_HUGE);

	for (Size i = 0; i < info->npairs; i++)
	{
		const DumpPair *pair = &info->pairs[i];

		CHECK_FOR_INTERRUPTS();
		pairs[i].id = pair->id;
		if (i > 0 && pair->producer.bytes == pair[-1].producer.bytes)
			pairs[i].key = pairs[i - 1].key;
		else
			digest_of(pair->producer, pairs[i].key.producer);
		digest_of(pair->iid, pairs[i].key.iid);
	}
	qsort(pairs, info->npairs, sizeof(SetPair), compare_pair_ids);
	for (Size i = 0; i < info->npairs; i++)
	{
		CHECK_FOR_INTERRUPTS();
		strm_install_pair(t, &pairs[i].key, pairs[i].id);
	}
}

/* --- groups --- */

static Owner
consumer_name(const DumpConsumer *c)
{
	return (Owner) {c->name.bytes, (uint32) c->name.len};
}

static int
compare_by_owner(const void *a, const void *b)
{
	const PendingRecord *x = a;
	const PendingRecord *y = b;

	if (x->consumer != y->consumer)
		return x->consumer < y->consumer ? -1 : 1;
	return sid_cmp(x->id, y->id);
}

static void
install_records(GroupTarget *gt, const DumpGroup *g, Size n, uint64 now)
{
	PendingRecord *records = palloc_extended(Max(n, 1) * sizeof(PendingRecord), MCXT_ALLOC_HUGE);

	for (Size i = 0; i < n; i++)
	{
		const DumpRecord *r = &g->records[i];
		bool		owned = r->owner != DUMP_RELEASED;

		records[i] = (PendingRecord) {
			.id = r->id, .consumer = owned ? (uint32) r->owner + 1 : 0,
			.time = Min(r->time, owned ? now : PENDING_NEVER), .count = r->deliveries
		};
	}
	strm_install_pending(gt, records, n);
	qsort(records, n, sizeof(PendingRecord), compare_by_owner);
	for (Size from = 0, to = 0; from < n; from = to)
	{
		uint32		number = records[from].consumer;

		while (to < n && records[to].consumer == number)
			to++;
		strm_install_owner(gt, number > 0 ? consumer_name(&g->consumers[number - 1]) : (Owner) {0},
						   records + from, to - from);
	}
	pfree(records);
}

static bool
is_waiting(const WaitingEntries *w, StreamId id)
{
	return bsearch(&id, w->ids, w->n, sizeof(StreamId), sid_sort_cmp) != NULL;
}

/*
 * Take the waiting entries out of the group's records, and return them; NULL: it has no such list.
 * The list is not trusted: only a released record that was never delivered can be waiting.
 */
static WaitingEntries *
separate_waiting(DumpGroup *g, const List *waiting)
{
	const WaitingEntries *given = NULL;
	WaitingEntries *w;
	ListCell   *cell;
	Size		kept = 0;

	foreach(cell, waiting)
	{
		const WaitingEntries *each = lfirst(cell);

		if (names_cmp(each->group.bytes, each->group.len, g->name.bytes, g->name.len) == 0)
			given = each;
	}
	if (given == NULL || sid_cmp(given->last_delivered, g->cursor) > 0)
		return NULL;
	w = palloc(sizeof(WaitingEntries));
	*w = (WaitingEntries) {g->name, given->last_delivered};
	w->ids = palloc_extended(Max(g->nrecords, 1) * sizeof(StreamId), MCXT_ALLOC_HUGE);
	for (const DumpRecord *r = g->records; r < g->records + g->nrecords; r++)
	{
		if (r->owner == DUMP_RELEASED && r->deliveries == 0 && !sid_is_zero(r->id) &&
			sid_cmp(r->id, g->cursor) <= 0 && sid_cmp(r->id, w->last_delivered) != 0 &&
			is_waiting(given, r->id))
			APPEND(w->ids, w->n, g->nrecords) = r->id;
		else
			g->records[kept++] = *r;
	}
	g->nrecords = kept;
	return w;
}

/* Skip the entries in (after, cursor] that are not waiting.  The others become gaps. */
static void
install_skips(GroupTarget *gt, const WaitingEntries *w, StreamId after, StreamId cursor)
{
	Skips		skips = {.gt = gt, .after = after};
	Reader	   *reader;
	NodeEntry	e;

	if (!sid_next(&after))
		return;
	reader = reader_open(&gt->t, after, cursor, false, 0);
	while (reader_next(reader, &e))
	{
		CHECK_FOR_INTERRUPTS();
		strm_install_entry(&skips, e.id, is_waiting(w, e.id));
	}
	reader_close(reader);
	strm_install_skips(&skips);
}

/*
 * Create the group below its first waiting entry, and move it on from there.  Each skipped entry
 * counts as read once more, so entries_read starts lower by all that lie between.
 */
static void
create_with_gaps(GroupTarget *gt, const DumpGroup *g, const WaitingEntries *w)
{
	StreamPos	start = {.kind = POS_ID, .id = w->last_delivered};
	StreamId	last_gap = STREAMID_MIN;
	StreamId	first;
	int64		between = 0;

	for (Size i = 0; i < w->n && sid_cmp(w->ids[i], w->last_delivered) < 0; i++)
		last_gap = w->ids[i];
	if (!sid_is_zero(last_gap))
	{
		start.id = w->ids[0];
		(void) sid_prev(&start.id);
	}
	first = start.id;
	if (sid_next(&first))
		between = (int64) view_count(&gt->t, first, g->cursor);
	(void) strm_group_create(gt, &start, Max(g->entries_read - between, -1), true, false);
	if (!sid_is_zero(last_gap))
		strm_install_delivered(gt, last_gap, w->last_delivered);
	install_skips(gt, w, start.id, g->cursor);
}

/* A time of delivery or activity in the future would advance the clock of all groups. */
static void
install_group(Target *t, const DumpInfo *info, const DumpGroup *g, const WaitingEntries *w)
{
	GroupTarget gt = {*t, g->name.bytes, (uint32) g->name.len};
	StreamPos	cursor = {.kind = POS_ID, .id = g->cursor};
	uint64		now = strm_now_ms();

	if (w != NULL)
		create_with_gaps(&gt, g, w);
	else
		(void) strm_group_create(&gt, &cursor, g->entries_read, true, false);
	for (const DumpConsumer *c = g->consumers; c < g->consumers + g->nconsumers; c++)
		strm_install_consumer(&gt, consumer_name(c), Min(c->seen, now), Min(c->active, now));
	install_records(&gt, g, records_to_keep(info, g), now);
}

/* --- the whole --- */

void
image_install(Target *t, DumpInfo *info, const List *waiting, EntrySource *entries,
			  const StreamHeader *settings)
{
	StreamHeader header = *settings;
	StreamId   *ids;
	WaitingEntries **of_group = palloc_extended(Max(info->ngroups, 1) * sizeof(WaitingEntries *),
												MCXT_ALLOC_HUGE);
	int			nids;

	for (Size i = 0; i < info->ngroups; i++)
	{
		CHECK_FOR_INTERRUPTS();
		of_group[i] = separate_waiting(&info->groups[i], waiting);
	}
	nids = pending_ids(info, &ids);
	header.last_id = header.max_deleted_id = STREAMID_MIN;
	header.entries_added = 0;
	strm_install_header(t, &header);
	nids = install_entries(t, entries, ids, nids);
	install_pairs(t, info);

	header.last_id = info->last_id;
	header.max_deleted_id = info->max_deleted_id;
	header.entries_added = info->entries_added;
	strm_install_header(t, &header);
	for (Size i = 0; i < info->ngroups; i++)
	{
		CHECK_FOR_INTERRUPTS();
		install_group(t, info, &info->groups[i], of_group[i]);
	}
	if (nids == 0)
		return;
	(void) strm_delete(t, ids, nids, REFS_KEEP, NULL);
	strm_install_header(t, &header);
}
