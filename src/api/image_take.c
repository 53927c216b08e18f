/*
 * image_take.c
 *	  Reading a stream as a whole, while others go on using it.
 *
 * A group is read in the order in which entries move through it: cursor, gaps, pending list.  So
 * an entry that is delivered meanwhile may show twice, but is never missed.  The header comes
 * after the groups, and the entries up to its last id come last.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "api/image.h"
#include "view/overlay.h"

static void *
new_array(Size count, Size size)
{
	return palloc_extended(Max(count, 1) * size, MCXT_ALLOC_HUGE);
}

/* --- groups --- */

typedef struct IdList
{
	StreamId   *ids;
	Size		n;
	Size		cap;
} IdList;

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

/* Has this transaction left an entry of such a range undelivered? */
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
take_gaps(GroupTarget *gt, StreamId cursor)
{
	const GroupPend *gp = gpend_find(gt->t.pend, gt->name, gt->len);
	IdList		list = {new_array(1, sizeof(StreamId)), 0, 1};
	StreamId	from = STREAMID_MIN;
	IdRange		gap;

	while (next_gap(gt, gp, from, &gap) && sid_cmp(gap.lo, cursor) <= 0)
	{
		Reader	   *reader;
		NodeEntry	e;

		from = sid_cmp(gap.hi, cursor) < 0 ? gap.hi : cursor;
		reader = reader_open(&gt->t, gap.lo, from, false, 0);
		while (reader_next(reader, &e))
		{
			GROW(list.ids, list.n, list.cap, 1);
			if (left_undelivered(gt, gp, e.id))
				APPEND(list.ids, list.n, list.cap) = e.id;
		}
		reader_close(reader);
		CHECK_FOR_INTERRUPTS();
		if (!sid_next(&from))
			break;
	}
	return list;
}

static void
take_consumers(GroupTarget *gt, DumpGroup *g)
{
	ConsumerView *views;
	int			n = strm_consumers_view(gt, &views);

	g->nconsumers = Max(n, 0);
	g->consumers = new_array(g->nconsumers, sizeof(DumpConsumer));
	for (int i = 0; i < n; i++)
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
static bool
take_group(GroupTarget *gt, const GroupView *view, DumpGroup *g, List **waiting)
{
	IdList		gaps = take_gaps(gt, view->cursor);
	PendingView *pending;
	int			n = strm_pending_view(gt, STREAMID_MIN, STREAMID_MAX, PG_INT32_MAX, NULL, 0,
									  false, 0, &pending);
	Size		gap = 0;
	Size		nwaiting = 0;

	if (n < 0)
		return false;
	*g = (DumpGroup) {{view->name, view->len}, view->cursor, view->entries_read};
	g->entries_read = entries_read_add(g->entries_read, gaps.n);
	take_consumers(gt, g);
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
	if (nwaiting > 0 || sid_cmp(view->last_delivered, view->cursor) < 0)
	{
		WaitingEntries *w = palloc(sizeof(WaitingEntries));

		*w = (WaitingEntries) {g->name, view->last_delivered, gaps.ids, nwaiting};
		*waiting = lappend(*waiting, w);
	}
	if (pending != NULL)
		pfree(pending);
	return true;
}

static void
take_groups(Target *t, DumpInfo *info, List **waiting)
{
	GroupView  *views;
	int			n = strm_groups_view(t, &views);

	info->groups = new_array(n, sizeof(DumpGroup));
	for (int i = 0; i < n; i++)
	{
		GroupTarget gt = {*t, views[i].name, views[i].len};

		info->ngroups += take_group(&gt, &views[i], &info->groups[info->ngroups], waiting);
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

static void
take_pairs(Target *t, const View *v, DumpInfo *info)
{
	PairList	list = collect_pairs(t, v->iids);

	qsort(list.pairs, list.n, sizeof(SetPair), compare_pairs);
	info->pairs = new_array(list.n, sizeof(DumpPair));
	for (const SetPair *pair = list.pairs; pair < list.pairs + list.n; pair++)
		if (sid_cmp(pair->id, v->last_id) <= 0)
			APPEND(info->pairs, info->npairs, list.n) = (DumpPair) {
				digest_text(pair->key.producer), digest_text(pair->key.iid), pair->id
			};
	info->idmp_duration = v->idmp_duration;
	info->idmp_maxsize = v->idmp_maxsize;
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
	OwnView		own;

	own_view(t, &own);
	image->entries.next = image_next;
	image->fields = (FieldsBuf) {0};
	image->reader = reader_open_at(t, GetActiveSnapshot(), &own, lo, hi, false, 0);
}

bool
image_take(Target *t, Image *image)
{
	DumpInfo   *info = &image->info;

	*info = (DumpInfo) {0};
	image->waiting = NIL;
	take_groups(t, info, &image->waiting);
	if (!view_take(t, &image->view))
		return false;
	info->last_id = image->view.last_id;
	info->max_deleted_id = image->view.max_deleted_id;
	info->entries_added = image->view.entries_added;
	take_pairs(t, &image->view, info);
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
