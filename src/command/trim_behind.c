/*
 * trim_behind.c
 *	  Trimming behind pending jobs.
 *
 * A job that is active, retrying, snoozed or parked must stay, but must not keep all later entries
 * in the stream.  So a trim that has stopped at one goes on by deleting the finished entries, up to
 * its own bound or the first job that a group has yet to deliver.
 *
 * Pending jobs thus collect at the start of the stream, often one per segment row.  A search passes
 * them without reading their rows, wherever there are as many entries as pending ids.
 *
 * XTRIM and maintenance search from the start.  Appends share the work, through Stream.behind:
 *
 *	1. They go on from the frontier, which is where the last search has ended.
 *	2. They revisit a part of the jobs below it, in a circle, to find those that have finished
 *	   since.  They revisit two for each that step 1 has left there, so the circle keeps up.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "command/delete_runs.h"
#include "command/lock.h"
#include "command/trim_behind.h"
#include "shelf/away.h"
#include "store/bulk.h"
#include "store/memory.h"

/* Each step of an append revisits this many jobs, and so all of them if there are no more. */
#define FEW_JOBS		64

/*
 * Unless the oldest job is parked, it mostly finishes soon, and the entries behind it then go by
 * nodes.  So appends leave them until there are about this many.
 */
#define FEW_ENTRIES		100

/* With more than a few pending jobs, finding the bound takes long.  So only some appends do it. */
#define APPENDS_MAX		(BEHIND_DELETIONS_MAX / 2)

/* One append removes at least this many entries of a backlog. */
#define APPEND_WORK		1000

/* Except in an XTRIM, a step makes one deletion at most for this many bytes of stream.memory. */
#define MEMORY_PER_DELETION	1024

static bool
is_append(const Pend *p, const BehindTrim *trim)
{
	return !trim->by_call && p->nentries > 0;
}

/* The appends from one step to the next. */
static uint64
step_interval(const BehindTrim *trim)
{
	uint64		pending = trim->needed.pending;

	return pending <= FEW_JOBS ? 0 : Min(FEW_ENTRIES + pending / FEW_JOBS, APPENDS_MAX);
}

bool
behind_trim_is_due(Pend *p, const BehindTrim *trim, uint64 excess)
{
	Stream	   *s = &p->ss->stream;
	uint64		added = s->entries_added + p->nentries;

	AssertLockedExclusive(p->ss);
	if (!is_append(p, trim))
		return true;
	if (!trim->needed.parked && excess <= FEW_ENTRIES)
		return false;

	/* One append can have a trim for each limit.  Open ones may have counted more than we do. */
	if (added != s->behind.added &&
		Max(added, s->behind.added) - Min(added, s->behind.added) < step_interval(trim))
		return false;
	s->behind.added = added;
	return true;
}

void
behind_trim_plan(Pend *p, BehindTrim *trim)
{
	Stream	   *s = &p->ss->stream;
	StreamId	top = pend_top(p);
	StreamId	last = trim->bound;

	AssertLockedExclusive(p->ss);
	trim->tombstones = s->shelf.removed.nkeys;
	if (!is_append(p, trim))
	{
		trim->progress.applied = s->applied;
		return;
	}

	/* xsetid can lower the last id. */
	if (sid_next(&top) && sid_cmp(s->behind.frontier, top) > 0)
		s->behind.frontier = STREAMID_MIN;
	trim->progress = s->behind;
	(void) sid_prev(&last);
	if ((trim->approx && sid_cmp(trim->bound, s->behind.frontier) <= 0) ||
		(!trim->needed.parked && step_interval(trim) == 0 &&
		 merged_count(p->ss, trim->needed.any, last) +
		 pend_count(p, trim->needed.any, last) <= FEW_ENTRIES))
		trim->bound = STREAMID_MIN;
}

/* What one run of the step may still do. */
typedef struct Step
{
	Target	   *t;
	BehindTrim *trim;
	uint64		entries;		/* that may go */
	int64		ndels;			/* it ends once Pend.ndels has reached this */
	uint64		removed;
	bool		ended;			/* the stream has gone, or memory is full */
	FoundRuns	found;
} Step;

typedef struct Search
{
	StreamId	from;			/* where to go on */
	StreamId	bound;
	uint64		most;			/* it pauses after it has passed so many entries */
	uint64		passed;
	uint32		stretch;		/* how many pending jobs it will try to pass at once */
	bool		done;
	bool		met_finished;
} Search;

/* Each entry is looked up in each group, so a hold of the lock gets fewer with many groups. */
static uint32
batch_size(const Stream *s)
{
	return Max(2, 4 * DELETE_BATCH / (3 + Max(s->groups.nkeys, 1)));
}

/* Has any group yet to deliver the entry, as this transaction sees them?  Lock held. */
static bool
is_undelivered(const Pend *p, StreamId id)
{
	const Stream *s = &p->ss->stream;

	for (const StreamGroup *g = group_after(&StrmArena, s, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, s, g->name, g->name_len))
	{
		const GroupPend *gp = gpend_find(p, g->name, g->name_len);

		if ((gp == NULL || !gp->hides) && overlay_undelivered(gp, g, id))
			return true;
	}
	for (const GroupPend *gp = p->groups; gp != NULL; gp = gp->next)
		if (gp->hides && gp->exists && overlay_undelivered(gp, NULL, id))
			return true;
	return false;
}

/* Pass the next stretch of entries if all of them are pending.  Lock held. */
static bool
pass_pending(Step *step, Search *search)
{
	const Pend *p = step->t->pend;
	const Stream *s = &p->ss->stream;
	uint32		most = Min(search->stretch, batch_size(s));
	StreamId	ids[2 * DELETE_BATCH];
	StreamId	last = search->bound;
	uint32		n;

	if (sid_cmp(step->trim->needed.undelivered, last) < 0)
		last = step->trim->needed.undelivered;

	/* This transaction may have finished some of them. */
	if (p->groups != NULL || !sid_prev(&last))
		return false;
	n = stream_pending_ids(&StrmArena, s, search->from, last, ids, most);
	if (n == 0)
		return false;

	/* Maintenance walks on to the next entry, to learn when that expires. */
	if (n == most || !is_append(p, step->trim))
		last = ids[n - 1];
	if (merged_count(p->ss, search->from, last) != n || away_missing())
	{
		search->stretch = FEW_JOBS;
		return false;
	}
	search->stretch = 2 * most;
	search->passed += n;
	search->from = last;
	(void) sid_next(&search->from);
	search->done = is_append(p, step->trim) && sid_cmp(search->from, search->bound) >= 0;
	step->trim->spared = true;
	return true;
}

/* Find the finished entries among the next batch.  Lock held. */
static void
find_finished(Step *step, Search *search)
{
	Pend	   *p = step->t->pend;
	FoundRuns  *found = &step->found;
	uint32		batch = batch_size(&p->ss->stream);
	StreamId	id;

	runs_walk(found, search->from);
	for (uint32 met = 0; runs_next(found, &id); met++)
	{
		bool		finished;

		search->from = id;
		search->done = sid_cmp(id, search->bound) >= 0;
		if (search->done || met == batch || found->entries == step->entries ||
			search->passed >= search->most || p->ndels + found->n >= step->ndels)
			return;
		finished = !strm_referenced(step->t, id);
		search->met_finished |= finished;
		step->trim->spared |= !finished;
		search->done = !finished && is_undelivered(p, id);
		if (search->done)
			return;
		if (finished && !TransactionIdIsValid(strm_remover_of(p, id)))
			runs_add(found, id);
		else
		{
			runs_skip(found);
			search->passed++;
		}
		(void) sid_next(&search->from);
	}
	if (away_missing())
	{
		/* The rows before the missing one may have had no live entry. */
		if (sid_cmp(found->walk.first, search->from) > 0)
			search->from = found->walk.first;
		return;
	}
	search->from = pend_top(p);
	(void) sid_next(&search->from);
	search->done = true;
}

/* One hold of the lock.  Returns false if memory was full. */
static bool
search_batch(Step *step, Search *search)
{
	Pend	   *p = step->t->pend;
	StreamId	horizon;
	uint32		deleted = 0;

	step->found.entries = 0;
	if (!pass_pending(step, search) && !away_missing())
	{
		find_finished(step, search);
		deleted = runs_delete(&step->found, &search->from);
	}
	step->removed += deleted;
	step->entries -= deleted;

	/* An open producer may yet add entries before the next one.  The bound lies below those. */
	if (search->done && strm_horizon(p->ss, p->part, &horizon) &&
		sid_cmp(horizon, search->from) < 0)
		search->from = horizon;
	search->done &= deleted == step->found.entries;
	return deleted == step->found.entries;
}

static void
run_search(Step *step, Search *search)
{
	Pend	   *p = step->t->pend;
	bool		by_call = step->trim->by_call;

	search->stretch = FEW_JOBS;
	while (!search->done && search->passed < search->most && !step->ended && step->entries > 0 &&
		   p->ndels < step->ndels)
	{
		StreamId	before = search->from;
		int			ndels = p->ndels;

		runs_prepare(&step->found, p);
		pend_refresh(p);
		groups_refresh(p);
		step->ended = !strm_op_lock(step->t, p, by_call ? GetActiveSnapshot() : NULL);
		if (step->ended)
			return;
		step->ended = !search_batch(step, search);
		pend_let_go(p);
		strm_unlock(p->ss);
		if (sid_cmp(search->from, before) > 0)
			away_passed();
		(void) away_fetch();
		if (by_call)
			bulk_note_trim(p->ndels - ndels);

		/* Otherwise a later trim gets the rest. */
		if (by_call && step->ended)
			strm_raise_full();
		CHECK_FOR_INTERRUPTS();
	}
}

/* An append works off a backlog faster than it can grow, but not all at once. */
static TrimProgress
search_for_append(Step *step)
{
	const BehindTrim *trim = step->trim;
	TrimProgress progress = trim->progress;
	uint64		work = APPEND_WORK + 2 * Max(step->t->pend->nentries, step_interval(trim));
	Search		old = {
		.from = progress.revisit, .most = FEW_JOBS + 1 + step_interval(trim) + 2 * progress.passed,
		.bound = sid_cmp(trim->bound, progress.frontier) < 0 ? trim->bound : progress.frontier
	};
	Search		new = {.from = progress.frontier, .bound = trim->bound, .most = work};

	step->entries = Min(step->entries, work);
	old.done = sid_cmp(old.from, old.bound) >= 0;
	new.done = sid_cmp(new.from, new.bound) >= 0;
	run_search(step, &old);
	run_search(step, &new);
	progress.revisit = old.done ? STREAMID_MIN : old.from;
	progress.frontier = new.from;
	progress.passed = new.passed;
	progress.applied = PG_UINT64_MAX;
	return progress;
}

static TrimProgress
search_from_start(Step *step)
{
	const Pend *p = step->t->pend;
	uint64		applied = step->trim->progress.applied;
	Search		all = {.bound = step->trim->bound, .most = PG_UINT64_MAX};

	run_search(step, &all);

	/* The search has not seen what this transaction removes, and that may roll back. */
	if (all.met_finished || p->ndels > 0 || p->ntrims > 0)
		applied = PG_UINT64_MAX;
	return (TrimProgress) {.frontier = all.from, .applied = applied};
}

uint64
behind_trim_run(Target *t, BehindTrim *trim)
{
	Pend	   *p = t->pend;
	Step		step = {.t = t, .trim = trim, .entries = trim->limit, .ndels = PG_INT64_MAX};
	uint64		most = strm_memory_size() / MEMORY_PER_DELETION;
	TrimProgress progress;

	/*
	 * Tombstones between pending jobs cannot be merged, and must not make appends fail.  So only
	 * an XTRIM goes on once they take as much memory as is left.
	 */
	if (!trim->by_call && !strm_room_for(trim->tombstones * sizeof(IdNode)))
		return 0;
	if (!trim->by_call)
		step.ndels = p->ndels + Min(most, BEHIND_DELETIONS_MAX + 2 * p->nentries);
	progress = is_append(p, trim) ? search_for_append(&step) : search_from_start(&step);
	if (strm_lock(p->ss, p->id, LW_EXCLUSIVE))
	{
		progress.added = p->ss->stream.behind.added;
		p->ss->stream.behind = progress;
		strm_unlock(p->ss);
	}

	/* Every trim counts the transaction's deletions, which would make a bulk load quadratic. */
	if (p->ndels > DELETE_BATCH)
		p->next_trim_at = 2 * p->nentries;
	return step.removed;
}
