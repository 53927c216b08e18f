/*
 * delete_runs.c
 *	  Deleting the entries that a trim has found between others, a run at a time.
 *
 * A run takes the memory, the journal space and the time of two deletions, however long it is.
 * This file ends each run where the rules in engine/stream.h demand it.  A checkpoint later merges
 * the tombstones of neighbouring runs.
 */
#include "postgres.h"

#include "command/delete_runs.h"
#include "heap/version.h"
#include "xact/gone.h"

void
runs_prepare(FoundRuns *found, Pend *p)
{
	(void) pend_prepare(p, DELETE_BATCH);
	found->p = p;

	/* Until the update, a standby or follower may have a library that cannot read a run. */
	found->may_join = strm_sql_is_current();
}

void
runs_walk(FoundRuns *found, StreamId from)
{
	const Pend *p = found->p;
	uint8		flags = p->ss->stream.limits.flags;

	AssertLockedExclusive(p->ss);
	for (int i = 0; i < p->nheaders; i++)
		flags |= p->headers[i].set.header.limits.flags;
	found->may_join &= (flags & LIMITS_DELETE_ACKED) == 0;
	found->n = found->entries = 0;
	found->node = found->barrier = STREAMID_MIN;
	live_walk(&found->walk, p->ss, found->p, from);
}

bool
runs_next(FoundRuns *found, StreamId *id)
{
	/* The walk is one entry ahead. */
	if (found->walk.has_merged && sid_cmp(found->walk.row, found->node) != 0)
	{
		found->node = found->walk.row;
		runs_skip(found);
	}
	return live_next(&found->walk, id);
}

static void
lower_id(StreamId *id, StreamId to)
{
	if (sid_cmp(to, *id) < 0)
		*id = to;
}

/* The lowest id that a run which begins at `first` must not reach. */
static StreamId
find_barrier(const Pend *p, StreamId first)
{
	static const PendingFilter all = {0, true, true, UINT64_MAX, UINT64_MAX};
	const Stream *s = &p->ss->stream;
	const IdNode *removed = idtree_above(&StrmArena, &s->shelf.removed, first);
	StreamId	barrier = p->nchunks > 0 ? p->chunks[0].first : STREAMID_MAX;

	/* A deletion of only pending records is not registered. */
	lower_id(&barrier, pend_next_deleted(p, first));
	if (removed != NULL)
		lower_id(&barrier, removed->key);
	for (const StreamGroup *g = group_after(&StrmArena, s, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, s, g->name, g->name_len))
	{
		PendingWalk w;
		PendingRecord r;

		pending_walk(&w, &StrmArena, &g->pending, &all, first);
		if (pending_walk_next(&w, &r))
			lower_id(&barrier, r.id);
	}
	return barrier;
}

void
runs_add(FoundRuns *found, StreamId id)
{
	found->entries++;
	if (sid_cmp(id, found->barrier) < 0)
	{
		found->runs[found->n - 1].last = id;
		found->runs[found->n - 1].entries++;
		return;
	}
	APPEND(found->runs, found->n, DELETE_BATCH) = (Mark) {id, id, 1};
	found->barrier = found->may_join ? find_barrier(found->p, id) : STREAMID_MIN;
}

static bool
delete_run(Pend *p, const Mark *run)
{
	if (run->entries > 1)
		return pend_delete_run(p, run);
	if (!pend_has(p, run->first))
		return pend_delete_merged(p, run->first, STREAM_DEL_TRIM);
	pend_add_deletion(p, run->first, true, false, STREAM_DEL_TRIM);
	return true;
}

uint32
runs_delete(FoundRuns *found, StreamId *from)
{
	uint32		deleted = 0;

	for (const Mark *run = found->runs; run < found->runs + found->n; run++)
	{
		if (!delete_run(found->p, run))
		{
			*from = run->first;
			break;
		}
		deleted += run->entries;
	}
	return deleted;
}
