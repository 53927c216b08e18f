/*
 * image_take.c
 *	  Reading a stream as a whole, while others go on using it.
 *
 * The entries are those of the snapshot, and the groups those of the present.  A group is read in
 * the order in which entries move through it: cursor, gaps, pending list.  So an entry that is
 * delivered meanwhile may show twice, but is never missed.  The header comes after the groups.
 *
 * If the stream has lost entries of the snapshot by then, its groups no longer say what they owed
 * of those.  So all is read again, as the snapshot sees it (image_past.c).
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "api/image.h"
#include "command/repair.h"
#include "view/lost.h"
#include "view/overlay.h"
#include "view/past.h"
#include "view/reader.h"
#include "view/rebuilt.h"

static void *
new_array(Size count, Size size)
{
	return palloc_extended(Max(count, 1) * size, MCXT_ALLOC_HUGE);
}

static Reader *
open_entries(Target *t, IdRange ids)
{
	OwnView		own;

	own_view(t, &own);
	return reader_open_scan(t, GetActiveSnapshot(), &own, ids, false, 0, true);
}

/* --- the present --- */

/* The next range of ids from `from` on that may hold undelivered entries. */
static bool
next_gap(GroupTarget *gt, const GroupPend *gp, StreamId from, IdRange *gap)
{
	const StreamGroup *base;
	bool		found;

	if (gp != NULL && gp->cursor_set)
	{
		*gap = (IdRange) {sid_cmp(from, gp->set_to) > 0 ? from : gp->set_to, STREAMID_MAX};
		return true;
	}
	if (!strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
		return false;
	base = overlay_base(gt, gp);
	found = base != NULL && group_owes_next(&StrmArena, base, from, &gap->lo, &gap->hi);
	strm_unlock(gt->t.ss);
	return found;
}

bool
image_add_gap(GroupImage *state, IdRange gap, StreamId *from)
{
	CHECK_FOR_INTERRUPTS();
	if (sid_cmp(gap.lo, state->cursor) > 0)
		return false;
	if (sid_cmp(gap.hi, state->cursor) > 0)
		gap.hi = state->cursor;
	GROW(state->gaps, state->ngaps, state->gaps_cap, 1);
	APPEND(state->gaps, state->ngaps, state->gaps_cap) = gap;
	*from = gap.hi;
	return sid_next(from);
}

/* Returns false if the group is gone. */
static bool
read_group(Target *t, const GroupView *v, GroupImage *state)
{
	GroupTarget gt = {*t, v->name, v->len};
	const GroupPend *gp = gpend_find(t->pend, v->name, v->len);
	StreamId	from = STREAMID_MIN;
	IdRange		gap;

	*state = (GroupImage) {
		{v->name, v->len}, v->cursor, v->last_delivered, v->entries_read,
		{v->in_order, v->retry, v->max_deliveries, v->dead_letter, v->dead_letter_len, v->options}
	};
	for (bool more = true; more && next_gap(&gt, gp, from, &gap);)
		more = image_add_gap(state, gap, &from);
	state->npending = strm_pending_view(&gt, STREAMID_MIN, STREAMID_MAX, PG_INT32_MAX, NULL, 0,
										false, 0, &state->pending);
	if (state->npending < 0)
		return false;
	state->nconsumers = strm_consumers_view(&gt, &state->consumers);
	state->npins = strm_group_pins(&gt, &state->pins);
	state->cancelled = strm_cancelled_read(&gt, STREAMID_MIN);
	return state->nconsumers >= 0;
}

/* Returns false if the stream is gone. */
static bool
read_present(Target *t, Image *image, View *v)
{
	GroupView  *views;
	int			n = strm_groups_view(t, &views);

	image->groups = new_array(n, sizeof(GroupImage));
	for (int i = 0; i < n; i++)
		image->ngroups += read_group(t, &views[i], &image->groups[image->ngroups]);
	image->headroom = strm_headroom(t);
	if (!view_take(t, v))
		return false;
	image->header = (StreamHeader) {
		v->last_id, v->entries_added, v->max_deleted_id, v->node_max_bytes, v->node_max_entries,
		v->idmp_duration, v->idmp_maxsize, v->limits
	};
	return true;
}

/* --- groups as a payload has them --- */

typedef struct IdList
{
	StreamId   *ids;
	Size		n;
	Size		cap;
} IdList;

/* Has this transaction left an entry of a gap undelivered? */
static bool
left_undelivered(GroupTarget *gt, const GroupPend *gp, StreamId id)
{
	bool		undelivered = true;

	if (gp != NULL && strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
	{
		undelivered = overlay_undelivered(gp, overlay_base(gt, gp), id);
		strm_unlock(gt->t.ss);
	}
	return undelivered;
}

/* The undelivered entries up to the cursor. */
static IdList
take_gaps(Target *t, const GroupImage *state)
{
	GroupTarget gt = {*t, state->name.bytes, (uint32) state->name.len};
	const GroupPend *gp = gpend_find(t->pend, gt.name, gt.len);
	IdList		list = {new_array(1, sizeof(StreamId)), 0, 1};

	for (Size i = 0; i < state->ngaps; i++)
	{
		Reader	   *reader = open_entries(t, state->gaps[i]);
		NodeEntry	e;

		while (reader_next(reader, &e))
		{
			GROW(list.ids, list.n, list.cap, 1);
			if (left_undelivered(&gt, gp, e.id))
				APPEND(list.ids, list.n, list.cap) = e.id;
		}
		reader_close(reader);
		CHECK_FOR_INTERRUPTS();
	}
	return list;
}

static void
take_consumers(const GroupImage *state, DumpGroup *g)
{
	const ConsumerView *views = state->consumers;

	g->nconsumers = state->nconsumers;
	g->consumers = new_array(g->nconsumers, sizeof(DumpConsumer));
	for (int i = 0; i < state->nconsumers; i++)
		g->consumers[i] = (DumpConsumer) {
			{views[i].name, views[i].len}, views[i].seen, views[i].active
		};
}

static int
compare_owner(const void *pending, const void *consumer)
{
	const PendingView *v = pending;
	const DumpString *name = &((const DumpConsumer *) consumer)->name;

	return names_cmp(v->consumer, v->consumer_len, name->bytes, name->len);
}

/* An entry whose consumer was just deleted counts as released. */
static DumpRecord
record_of(const DumpGroup *g, const PendingView *v)
{
	const DumpConsumer *owner = !v->owned || v->consumer == NULL ? NULL
		: bsearch(v, g->consumers, g->nconsumers, sizeof(DumpConsumer), compare_owner);

	if (owner == NULL)
		return (DumpRecord) {v->id, v->due, v->deliveries, DUMP_RELEASED};
	return (DumpRecord) {v->id, v->time, v->deliveries, owner - g->consumers};
}

/* A payload has no gaps, so their entries become released ones that were never delivered. */
static void
take_group(Target *t, const GroupImage *state, DumpGroup *g, List **waiting)
{
	IdList		gaps = take_gaps(t, state);
	const PendingView *pending = state->pending;
	int			n = state->npending;
	Size		gap = 0;
	Size		nwaiting = 0;

	*g = (DumpGroup) {state->name, state->cursor, entries_read_add(state->entries_read, gaps.n)};
	take_consumers(state, g);
	g->records = new_array(n + gaps.n, sizeof(DumpRecord));
	for (int i = 0; i < n || gap < gaps.n;)
	{
		int			cmp = i == n ? 1 : gap == gaps.n ? -1 : sid_cmp(pending[i].id, gaps.ids[gap]);

		APPEND(g->records, g->nrecords, n + gaps.n) = cmp <= 0 ? record_of(g, &pending[i++])
			: (DumpRecord) {.id = gaps.ids[gap], .owner = DUMP_RELEASED};
		if (cmp > 0)
			gaps.ids[nwaiting++] = gaps.ids[gap];
		gap += cmp >= 0;
	}
	if (nwaiting > 0 || sid_cmp(state->last_delivered, state->cursor) < 0)
	{
		WaitingEntries *w = palloc(sizeof(WaitingEntries));

		*w = (WaitingEntries) {g->name, state->last_delivered, gaps.ids, nwaiting};
		*waiting = lappend(*waiting, w);
	}
}

/* --- idempotency keys --- */

typedef struct PairList
{
	SetPair    *pairs;
	Size		n;
	Size		cap;
} PairList;

static bool
collect_pair(void *arg, const IdmpKey *key, StreamId id)
{
	PairList   *list = arg;

	if (list->n == list->cap)
		return false;
	APPEND(list->pairs, list->n, list->cap) = (SetPair) {id, *key};
	return true;
}

static int
compare_pairs(const void *a, const void *b)
{
	const SetPair *x = a;
	const SetPair *y = b;
	int			cmp = memcmp(x->key.producer, y->key.producer, IDMP_DIGEST);

	return cmp != 0 ? cmp : sid_cmp(x->id, y->id);
}

static DumpString
digest_text(const uint8 *digest)
{
	char	   *string = palloc(DIGEST_TEXT_LEN);

	memcpy(string, DIGEST_PREFIX, DIGEST_PREFIX_LEN);
	hex_encode((const char *) digest, IDMP_DIGEST, string + DIGEST_PREFIX_LEN);
	return (DumpString) {string, DIGEST_TEXT_LEN};
}

/* The committed keys, except those that this transaction has used again, and then its own. */
static PairList
collect_pairs(Target *t, Size committed)
{
	const Pend *p = t->pend;
	int			nown = p != NULL ? p->npairs : 0;
	PairList	list = {new_array(committed + nown, sizeof(SetPair)), 0, committed};
	Size		kept = 0;
	StreamId	id;

	if (strm_lock(t->ss, t->id, LW_SHARED))
	{
		idmp_each(&StrmArena, &t->ss->stream.idmp, collect_pair, &list);
		strm_unlock(t->ss);
	}
	for (Size i = 0; i < list.n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		if (nown == 0 || !pend_pair(p, &list.pairs[i].key, &id))
			list.pairs[kept++] = list.pairs[i];
	}
	list.n = kept;
	for (int i = 0; i < nown; i++)
		APPEND(list.pairs, list.n, committed + nown) = p->pairs[i].pair;
	return list;
}

/* They are those of the present, since a rebuilt stream has none. */
static void
take_pairs(Target *t, const View *v, DumpInfo *info)
{
	PairList	list = collect_pairs(t, v->iids);

	qsort(list.pairs, list.n, sizeof(SetPair), compare_pairs);
	info->pairs = new_array(list.n, sizeof(DumpPair));
	for (const SetPair *pair = list.pairs; pair < list.pairs + list.n; pair++)
		if (sid_cmp(pair->id, info->last_id) <= 0)
			APPEND(info->pairs, info->npairs, list.n) = (DumpPair) {
				digest_text(pair->key.producer), digest_text(pair->key.iid), pair->id
			};
	info->iids_added = v->iids_added;
	info->iids_duplicates = v->iids_duplicates;
}

/* --- the whole --- */

bool
image_next(EntrySource *source, StreamId *id, const uint8 **fields)
{
	Image	   *image = (Image *) source;
	NodeEntry	e;

	if (!reader_next(image->reader, &e))
		return false;
	*id = e.id;
	*fields = streamfields_lp(DatumGetStreamFieldsP(fields_buf_put(&image->fields, &e)));
	return true;
}

void
image_entries(Target *t, StreamId lo, StreamId hi, Image *image)
{
	image->entries.next = image_next;
	image->fields = (FieldsBuf) {0};
	image->reader = open_entries(t, (IdRange) {lo, hi});
}

bool
image_open(Db *db, KeyArg key, Target *t)
{
	bool		found = strm_open_read(db, key.name, key.len, PRIV_SELECT, t);

	lost_check_name(t, found);
	if (!found || !past_open(t, GetActiveSnapshot(), true))
		return false;
	lost_note_scan(t);
	return true;
}

bool
image_take(Target *t, Image *image)
{
	const IdRange all = {STREAMID_MIN, STREAMID_MAX};
	const StreamHeader *header = &image->header;
	DumpInfo   *info = &image->info;
	View		view;

	*image = (Image) {.id = t->id};
	if (!read_present(t, image, &view))
		return false;

	/* The transaction's changes can be laid only over the present groups. */
	if (t->ours || (t->pend != NULL && !pend_is_empty(t->pend)))
		lost_refuse(t, GetActiveSnapshot(), all);
	else if (rebuild_is_forced() || stream_lacks(t, GetActiveSnapshot(), all))
		image_read_past(t, image);
	*info = (DumpInfo) {
		.last_id = header->last_id, .max_deleted_id = header->max_deleted_id,
		.entries_added = header->entries_added,
		.idmp_duration = header->idmp_duration, .idmp_maxsize = header->idmp_maxsize,
		.groups = new_array(image->ngroups, sizeof(DumpGroup)), .ngroups = image->ngroups
	};
	for (int i = 0; i < image->ngroups; i++)
		take_group(t, &image->groups[i], &info->groups[i], &image->waiting);
	take_pairs(t, &view, info);
	image_entries(t, STREAMID_MIN, info->last_id, image);
	return true;
}

bool
image_close(Target *t, Image *image)
{
	bool		there;

	reader_close(image->reader);
	if (!strm_lock(t->ss, t->id, LW_SHARED))
		return false;
	there = t->ss->state != SS_DROPPED;
	strm_unlock(t->ss);
	return there;
}
