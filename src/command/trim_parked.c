/*
 * trim_parked.c
 *	  Trimming past parked jobs.
 *
 * A parked job stays until somebody repairs it, but it must not keep all later entries in the
 * stream.  So a trim that has stopped at one goes on by deleting single entries, up to its own
 * bound or the first unfinished job that is not parked.
 *
 * Parked jobs thus collect at the start of the stream, often one per segment row.  Appends skip
 * them with the help of Stream.parked_run.  They check the run again only after a number of
 * appends that grows with its length, to find the jobs that have been finished since.  Other
 * callers always search from the start.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "command/lock.h"
#include "command/trim_parked.h"
#include "shelf/away.h"
#include "store/bulk.h"
#include "store/memory.h"
#include "view/walk.h"

/* For each job in a run, this many appends rely on it. */
#define USES_PER_JOB	20

/* Except in an XTRIM, a step deletes one entry at most for this many bytes of stream.memory. */
#define MEMORY_PER_ENTRY	1024

static bool
is_append(const Pend *p, const ParkedTrim *trim)
{
	return !trim->by_call && p->nentries > 0;
}

void
parked_trim_plan(Pend *p, ParkedTrim *trim)
{
	Stream	   *s = &p->ss->stream;

	AssertLockedExclusive(p->ss);
	if (is_append(p, trim) && s->parked_run.uses > 0)
	{
		s->parked_run.uses--;
		trim->run = s->parked_run;
		if (sid_cmp(trim->run.end, trim->bound) >= 0)
			trim->bound = STREAMID_MIN;
		return;
	}
	trim->run = (ParkedRun) {.applied = s->applied, .uses = USES_PER_JOB};

	/* One search from the start is enough. */
	s->parked_run.uses = Max(s->parked_run.uses, USES_PER_JOB);
}

/* Is the entry parked in any group, for everybody or by this transaction?  Lock held. */
static bool
is_parked(const Pend *p, StreamId id)
{
	const Stream *s = &p->ss->stream;

	for (const StreamGroup *g = group_after(&StrmArena, s, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, s, g->name, g->name_len))
	{
		PendingRecord r;

		if (pending_get(&StrmArena, &g->pending, id, &r) && r.time == PENDING_NEVER)
			return true;
	}
	for (const GroupPend *gp = p->groups; gp != NULL; gp = gp->next)
	{
		const OwnRecord *own = overlay_record(gp, id);

		if (own != NULL && own->there && own->time == PENDING_NEVER)
			return true;
	}
	return false;
}

typedef struct Search
{
	StreamId	from;			/* where to go on */
	bool		in_run;			/* it has met only parked jobs */
	bool		done;
	int			n;
	StreamId	ids[DELETE_BATCH];	/* of the last batch */
} Search;

/* The parked jobs at the start of the stream end below search->from.  Lock held. */
static void
end_run(Pend *p, ParkedTrim *trim, Search *search)
{
	StreamId	horizon;

	if (!search->in_run)
		return;
	search->in_run = false;
	trim->run.end = search->from;
	if (strm_horizon(p->ss, p->part, &horizon) && sid_cmp(horizon, trim->run.end) < 0)
		trim->run.end = horizon;

	/* The search has not seen what we are removing, and we may roll back. */
	if (p->ndels > 0 || p->ntrims > 0)
		trim->run.applied = PG_UINT64_MAX;
	p->ss->stream.parked_run = trim->run;
}

/* Find up to `most` finished entries among the next batch.  Lock held. */
static void
find_finished(Target *t, ParkedTrim *trim, Search *search, uint64 most)
{
	Pend	   *p = t->pend;
	LiveWalk	w;
	StreamId	id;

	search->n = 0;
	live_walk(&w, p->ss, p, search->from);
	for (int met = 0; live_next(&w, &id); met++)
	{
		search->from = id;
		if (met == DELETE_BATCH || (uint64) search->n == most)
			return;
		if (sid_cmp(id, trim->bound) >= 0)
		{
			search->done = true;
			return;
		}
		if (!strm_referenced(t, id))
		{
			end_run(p, trim, search);
			if (!TransactionIdIsValid(strm_remover_of(p, id)))
				APPEND(search->ids, search->n, DELETE_BATCH) = id;
		}
		else
		{
			trim->spared = true;
			search->done = !is_parked(p, id);
			if (search->done)
				return;
			trim->run.uses += USES_PER_JOB;
		}
		(void) sid_next(&search->from);
	}
	if (away_missing())
		return;
	search->from = pend_top(p);
	(void) sid_next(&search->from);
	search->done = true;
}

/* Returns how many of the batch go.  If memory is full, a later trim gets the rest.  Lock held. */
static int
delete_found(Pend *p, const Search *search)
{
	for (int i = 0; i < search->n; i++)
	{
		if (pend_has(p, search->ids[i]))
			pend_add_deletion(p, search->ids[i], true, false, STREAM_DEL_TRIM);
		else if (!pend_delete_merged(p, search->ids[i], STREAM_DEL_TRIM))
			return i;
	}
	return search->n;
}

uint64
parked_trim_run(Target *t, ParkedTrim *trim)
{
	Pend	   *p = t->pend;
	Search		search = {.from = trim->run.end, .in_run = true};
	uint64		limit = trim->limit;
	uint64		n = 0;

	if (!trim->by_call)
		limit = Min(limit, strm_memory_size() / MEMORY_PER_ENTRY);

	/* An append works off a backlog faster than it can grow, but not all at once. */
	if (is_append(p, trim))
		limit = Min(limit, BATCH + 2 * p->nentries);
	while (!search.done && n < limit)
	{
		StreamId	before = search.from;
		int			deleted;

		(void) pend_prepare(p, DELETE_BATCH);
		pend_refresh(p);
		groups_refresh(p);
		if (!strm_op_lock(t, p, trim->by_call ? GetActiveSnapshot() : NULL))
			break;
		find_finished(t, trim, &search, limit - n);
		if (search.done)
			end_run(p, trim, &search);
		deleted = delete_found(p, &search);
		pend_let_go(p);
		strm_unlock(p->ss);
		if (sid_cmp(search.from, before) > 0)
			away_passed();
		(void) away_fetch();
		n += deleted;
		if (trim->by_call)
			bulk_note_trim(deleted);
		if (deleted < search.n && trim->by_call)
			strm_raise_full();
		if (deleted < search.n)
			break;
		CHECK_FOR_INTERRUPTS();
	}

	/* Every trim counts the transaction's deletions, which would make a bulk load quadratic. */
	if (p->ndels > DELETE_BATCH)
		p->next_trim_at = 2 * p->nentries;
	return n;
}
