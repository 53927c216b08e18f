/*
 * reader_batch.c
 *	  Fetching a reader's next batch of merged entries.
 *
 * Nodes are copied out under the shared lock, a batch at a time, and taken
 * apart outside it.  Batches grow, so that a read of ten entries copies a node
 * or two and one of a million locks a few hundred times.  Between batches
 * others may merge: entries that were merged meanwhile are newer than the
 * snapshot and are left out; what was removed meanwhile is gone, unless the
 * reader is `in_snapshot`.  Then it is put back into each batch (reader_past.c),
 * or the reader goes on in a rebuilt stream (rebuilt.h).
 *
 * What is merged after the first look lies above what was the last id, or in
 * what others had reserved below it.  Once those reservations have ended, the
 * read is `settled`, and only leaves out what is above, however long it takes.
 * Until then, the unseen runs are asked for again with every batch, and a read
 * that outlasts what is remembered of them needs a rebuild, or ends (72000).  If the
 * last id is lowered, the next look counts as the first.
 *
 * Where entries have left memory, the rows of the shelf take the place of nodes.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "shelf/away.h"
#include "shelf/save.h"
#include "store/yield.h"
#include "view/lost.h"
#include "view/needle.h"
#include "view/reader_int.h"
#include "view/rebuilt.h"

#define BATCH_MAX		(512 * 1024)

/* Skipping this many entries pays for another scan of the segment table. */
#define SKIP_PAYS		200

/* Lock for the next batch, with what the snapshot does not see. */
static bool
lock_batch(Reader *r)
{
	SharedStream *ss = r->t.ss;
	StreamId	stop;

	if (r->looked && r->gives_way)
		strm_give_way(ss);
	if (r->settled)
	{
		if (!strm_lock(ss, r->t.id, LW_SHARED))
			return false;
		if (ss->lowered == r->lowered)
			return true;
		strm_unlock(ss);
		r->settled = false;
		r->top = r->hi;
	}
	if (r->looked ? !unseen_lock(&r->t, &r->unseen, LW_SHARED, r->snap)
		: !unseen_look(&r->t, &r->unseen, LW_SHARED, r->in_snapshot ? LOOK_SCAN : LOOK_ENTRIES,
					   r->snap))
		return false;
	if (!r->bounded || ss->lowered != r->lowered)
	{
		r->bounded = true;
		r->lowered = ss->lowered;
		r->last_id = ss->stream.last_id;
	}
	if (!strm_horizon(ss, r->t.pend ? r->t.pend->part : 0, &stop) || sid_cmp(stop, r->last_id) > 0)
		settle(r);
	return true;
}

/* What lies at or behind r->from: a node, a row of the shelf, or a range of unseen ids. */
typedef struct Piece
{
	StreamId	first;			/* the ids that it covers */
	StreamId	last;
	const uint8 *lp;			/* NULL: nothing is there */
	bool		saved;			/* what was removed since is still in it */
} Piece;

/* False: nothing more is there, or a row is missing.  Lock held. */
static bool
next_piece(const Reader *r, SharedStream *ss, Piece *p)
{
	const Shelf *f = &ss->stream.shelf;
	StreamId	at = r->from;
	const StreamNode *n = NULL;
	const IdRange *unseen = r->unseen.n > 0 ? unseen_range(&r->unseen, at) : NULL;

	if (unseen != NULL)
	{
		*p = (Piece) {unseen->lo, unseen->hi};
		return true;
	}
	p->saved = f->away_live > 0 && sid_cmp(r->lo, f->away) <= 0 && sid_cmp(r->hi, f->trimmed) >= 0;
	if (!p->saved || r->reverse || sid_cmp(at, f->away) > 0)
		n = stream_node_at(strm_arena(ss), &ss->stream, at, r->reverse, &p->first);
	if (n != NULL)
	{
		p->last = n->last;
		p->lp = n->lp;
		p->saved = false;
		return true;
	}
	if (sid_cmp(at, f->trimmed) < 0)
		at = f->trimmed;
	if (sid_cmp(at, f->away) > 0)
		at = f->away;
	if (!p->saved || (r->reverse ? sid_cmp(r->from, f->trimmed) < 0 : sid_cmp(r->from, f->away) > 0))
		return false;
	p->lp = away_row(ss, at, &p->first, &p->last);
	return !away_missing();
}

/* Copy nodes while there is room.  Returns the room that the first one needs
 * if it has too little, else 0.  Lock held. */
static Size
copy_nodes(Reader *r, SharedStream *ss)
{
	const Shelf *f = &ss->stream.shelf;

	for (;;)
	{
		Piece		p;

		if (!next_piece(r, ss, &p) || sid_cmp(p.first, r->top) > 0 || sid_cmp(p.last, r->lo) < 0)
		{
			r->drained = !away_missing();
			return 0;
		}
		if (p.lp != NULL)
		{
			Size		bytes = node_bytes(p.lp);
			Size		need = MAXALIGN(sizeof(BatchNode) + bytes);
			BatchNode  *b = (BatchNode *) (r->batch + r->used);

			if (r->used + need > r->cap)
				return r->used == 0 ? need : 0;
			b->master = p.first;
			b->from = r->from;
			b->last = p.last;
			b->bytes = (uint32) bytes;
			b->saved = p.saved;
			memcpy(b + 1, p.lp, bytes);
			if (p.saved)
				shelf_drop_removed(strm_arena(ss), f, (uint8 *) (b + 1), p.first,
								   r->reverse ? STREAMID_MIN : r->from);
			r->used += need;
		}
		if (!step_past(r, p.first, p.last))
		{
			r->drained = true;
			return 0;
		}
		if (r->skips && r->used > 0)
			return 0;
	}
}

/* The batch is empty, so nothing is copied. */
static void
enlarge_batch(Reader *r, Size bytes)
{
	void	   *larger = palloc_extended(bytes, MCXT_ALLOC_HUGE);

	pfree(r->batch);
	r->batch = larger;
	r->cap = bytes;
}

static bool
search_rejects(const Reader *r, uint8 *lp)
{
	return !needles_may_be_in(r->wanted, lp) ||
		(r->filter != NULL && node_filter_rejects(r->filter, lp));
}

/* May a search skip the node?  It is a private copy, which may be pruned.  No lock held. */
bool
reader_is_unwanted(void *reader, uint8 *lp, StreamId master)
{
	const Reader *r = reader;
	uint8	   *whole;
	bool		unwanted;

	if (r->filter == NULL || r->filter->accepts == NULL)
		return search_rejects(r, lp);
	whole = memcpy(palloc_extended(node_bytes(lp), MCXT_ALLOC_HUGE), lp, node_bytes(lp));
	unwanted = search_rejects(r, lp);
	node_filter_verify(r->filter, whole, unwanted ? NULL : lp, master);
	pfree(whole);
	return unwanted;
}

/* Like reader_is_unwanted, for all nodes of a block, without rebuilding them. */
static void
reject_nodes(void *reader, NodeBlock *block, bool *rejected)
{
	const Reader *r = reader;

	if ((r->filter == NULL || !node_filter_reject_nodes(r->filter, block, rejected)) &&
		!needles_may_be_in_block(r->wanted, block))
		memset(rejected, true, block->nnodes * sizeof(bool));
	for (int k = 0; r->filter != NULL && r->filter->accepts != NULL && k < block->nnodes; k++)
	{
		uint8	   *lp = palloc(block->nodes[k].bytes + BLOCK_SLACK);

		if (rejected[k] && block_node(block, k, lp))
			node_filter_verify(r->filter, lp, NULL, block->nodes[k].master);
		pfree(lp);
	}
}

/* Moves r->from across unwanted segment rows, up to the away id, without caching them. */
static pg_noinline void
skip_rows(Reader *r, int64 stored_id, StreamId away)
{
	StreamId	limit = r->reverse ? r->lo : sid_cmp(r->top, away) < 0 ? r->top : away;
	SavedSkip	skip = {stored_id, limit, r->reverse, reader_is_unwanted, reject_nodes, r};
	StreamId	edge = r->from;
	uint64		skipped = 0;

	/* A short search caches its plain rows for the next.  Rebuilding nodes would cost too much. */
	skip.only_blocks = r->skipped_bytes < SKIP_ROWS_AFTER;
	if (sid_cmp(edge, away) < 0 && (!r->reverse || sid_next(&edge)))
		skipped = saved_skip(&skip, &edge);
	r->read_ahead = skipped >= SKIP_PAYS ? 1 : Min(2 * r->read_ahead + 1, SAVED_PLACES);
	if (skipped == 0)
		return;
	r->work += skipped;
	r->from = edge;
	if (r->reverse)
		(void) sid_prev(&r->from);
}

static int
rows_to_fetch(const Reader *r)
{
	if (r->skips || sid_cmp(r->lo, r->hi) == 0)
		return 1;
	return r->read_ahead > 0 ? r->read_ahead : r->cap / (8 * 1024);
}

/* Locks the stream or its rebuilt copy.  NULL: it was dropped, or its appends are forgotten. */
static SharedStream *
lock_source(Reader *r)
{
	SharedStream *ss = r->t.ss;

	if (unlikely(r->rebuilt))
	{
		ss = rebuilt_stream(&r->t, r->snap);
		LWLockAcquire(&ss->lock, LW_SHARED);
	}
	else if (!lock_batch(r))
		return NULL;
	if (likely(ss->state != SS_DROPPED))
		return ss;
	strm_unlock(ss);
	return NULL;
}

/* A look has copied nothing. */
typedef struct RowsWanted
{
	Reader	   *r;
	bool		may_skip;
	int64		stored_id;
	StreamId	away;
} RowsWanted;

static void
fetch_rows(void *arg)
{
	RowsWanted *wanted = arg;

	if (wanted->may_skip && away_missing())
	{
		away_forget();
		skip_rows(wanted->r, wanted->stored_id, wanted->away);
		wanted->may_skip = false;
	}
	else
		away_fetch_on(rows_to_fetch(wanted->r), wanted->r->reverse);
}

/* Fetch the next batch; false if there is none. */
bool
reader_fetch(Reader *r)
{
	RowsWanted	rows = {r, r->skipped_bytes >= (r->rereads ? SKIP_ROWS_AFTER : 1) && is_search(r)};

	r->used = r->pos = 0;
	if (r->looked && !r->skips && r->cap < BATCH_MAX)
		enlarge_batch(r, Min(4 * r->cap, BATCH_MAX));
	while (!r->drained && r->used == 0)
	{
		SharedStream *ss;
		Size		need;
		UndoMark	mark;

		CHECK_FOR_INTERRUPTS();
		if ((ss = lock_source(r)) == NULL)
		{
			r->drained = true;
			if (r->in_snapshot)
				reader_turn_to_rebuild(r);
			continue;
		}
		r->looked = true;
		TEST_POINT("read-locked");
		need = copy_nodes(r, ss);
		rows.stored_id = ss->stored_id;
		rows.away = ss->stream.shelf.away;
		mark = ss->undo;
		strm_unlock(ss);
		/* what comes after this batch may never be asked for */
		if (r->used > 0)
			away_forget();
		else if (unlikely(r->rebuilt))
			saved_as_of(r->snap, fetch_rows, &rows);
		else
			fetch_rows(&rows);
		if (need > 0)
			enlarge_batch(r, need);
		if (unlikely(r->rebuilt) && lost_hides_any())
			reader_drop_hidden(r);
		if (r->in_snapshot && (r->used > 0 || r->drained))
			reader_complete_batch(r, &mark);
	}
	return r->used > 0;
}
