/*
 * reader_past.c
 *	  Making a reader's batch match its snapshot, if others have removed entries since.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "view/lost.h"
#include "view/past.h"
#include "view/reader_int.h"
#include "view/rebuilt.h"

/* The ids that no batch has had yet. */
static IdRange
unread(const Reader *r)
{
	return ids_common(r->reverse ? (IdRange) {STREAMID_MIN, r->passed}
					  : (IdRange) {r->passed, STREAMID_MAX}, (IdRange) {r->lo, r->hi});
}

/* Drops the batch, and goes on in a stream that has exactly the snapshot's entries. */
void
reader_turn_to_rebuild(Reader *r)
{
	IdRange		ids = unread(r);

	r->rebuilt = true;
	r->from = r->reverse ? ids.hi : ids.lo;
	r->drained = ids_are_empty(ids);
	r->used = 0;
	r->settled = r->bounded = false;
	r->unseen.n = 0;
	r->top = r->hi;
}

static void
weave_batch(const Reader *r, Weave *w)
{
	for (Size pos = 0; pos < r->used;)
	{
		BatchNode  *b = (BatchNode *) (r->batch + pos);

		weave_add(w, b->master, r->reverse ? (IdRange) {STREAMID_MIN, b->from}
				  : (IdRange) {b->from, STREAMID_MAX}, (uint8 *) (b + 1));
		pos += batch_size(b->bytes);
	}
}

/* Makes the ordered nodes the batch, which has all entries of these ids. */
static void
replace_batch(Reader *r, const Weave *w, IdRange ids)
{
	Size		bytes = 0;
	char	   *batch;

	for (int i = 0; i < w->n; i++)
		bytes += batch_size(node_bytes(w->nodes[i].lp));
	batch = MemoryContextAllocHuge(GetMemoryChunkContext(r), Max(bytes, r->cap));
	r->used = 0;
	for (int i = 0; i < w->n; i++)
	{
		const WeaveNode *n = &w->nodes[r->reverse ? w->n - 1 - i : i];
		BatchNode  *b = (BatchNode *) (batch + r->used);

		*b = (BatchNode) {
			n->master, r->reverse ? n->ids.hi : n->ids.lo, n->ids.hi, node_bytes(n->lp)
		};
		memcpy(b + 1, n->lp, b->bytes);
		r->used += batch_size(b->bytes);
	}
	pfree(r->batch);
	r->batch = batch;
	r->drained = !step_past(r, ids.lo, ids.hi);
}

/* Asserts that a rebuild has the same entries in these ids.  A search may have skipped some. */
static void
check_batch(const Reader *r, const Weave *w, IdRange ids)
{
	uint64		n = 0;

	for (const WeaveNode *node = w->nodes; node < w->nodes + w->n; node++)
	{
		uint64		before = n;
		NodeIter	it;
		NodeEntry	e;

		node_iter(&it, node->lp, node->master, false, false);
		while (node_next(&it, &e))
			n += sid_cmp(e.id, r->top) <= 0 && unseen_range(&r->unseen, e.id) == NULL;
		StrmAssert(n - before == rebuilt_count(&r->t, r->snap, node->ids));
	}
	StrmAssert(r->read_ahead > 0 || n == rebuilt_count(&r->t, r->snap, ids));
}

/* Puts the removed entries of these ids back into the batch, which may then end sooner. */
static pg_noinline void
add_removed(Reader *r, const UndoMark *mark, IdRange ids)
{
	PastLook	look = {&r->t, r->snap, *mark, &r->unseen, r->settled ? r->last_id : STREAMID_MAX};
	MemoryContext work = AllocSetContextCreate(CurrentMemoryContext, "stream removed entries",
											   ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(work);
	bool		checked = past_is_checked(&look);
	Weave		w = {0};

	if (!past_removed(&look, &ids, r->reverse, r->cap, &w))
		reader_turn_to_rebuild(r);
	else if (w.n > 0 || checked)
	{
		weave_batch(r, &w);
		weave_order(&w, ids);
		if (checked)
			check_batch(r, &w, ids);
		replace_batch(r, &w, ids);
	}
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(work);
}

/* The batch has what the stream had up to r->from when the mark was taken. */
void
reader_complete_batch(Reader *r, const UndoMark *mark)
{
	if (unlikely(undo_concerns(mark, r->snap, r->reverse ? r->lo : r->passed)))
	{
		IdRange		ids = unread(r);
		StreamId   *end = r->reverse ? &ids.lo : &ids.hi;

		if (!r->drained)
		{
			*end = r->from;
			(void) (r->reverse ? sid_next(end) : sid_prev(end));
		}
		if (!ids_are_empty(ids) && sid_cmp(ids.lo, mark->top) <= 0)
			add_removed(r, mark, ids);
	}
	r->passed = r->from;
}

void
reader_drop_hidden(Reader *r)
{
	for (Size pos = 0; pos < r->used;)
	{
		BatchNode  *b = (BatchNode *) (r->batch + pos);

		lost_drop_hidden(&r->t, r->snap, (uint8 *) (b + 1), b->master);
		pos += batch_size(b->bytes);
	}
}
