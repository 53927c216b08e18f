/*
 * choose.c
 *	  xreadgroup `>`: choosing what a consumer is given.
 *
 * In this order, each from the lowest id:
 *	1. pending entries idle for long enough, where the call or the group's
 *	   policy asks for them;
 *	2. what was given back: released records that are due, and entries in the
 *	   gaps below the cursor, but first what xrun has moved ahead (hastened.c);
 *	3. new entries, in a group that delivers in order only below the horizon.
 * What another transaction has in flight or is removing is passed over.  So is
 * what the snapshot does not see: no consumer owns an entry it is not shown.  And so is
 * what waits after a failure; a read that gets something writes it down (aside.c).
 *
 * With fair_key or priority_key, fairwalk.c decides the order of 2. and 3. instead, with fair_key
 * mostly that of 1. as well, and during an outage breaker.c does.
 *
 * An orphan is a pending record whose entry was trimmed or deleted with KEEPREF.  The read that
 * would have delivered it purges it instead.
 *
 * Runs (engine/group.h) come from the walk: an entry passed over ends one, and
 * so does an id that another transaction has reserved.
 *
 * Entries that have left memory are read from their rows (shelf/away.h).  What is
 * chosen ends where a row is missing, and goes on from there when it was fetched.
 *
 * An entry may be new to the group and still have a record: the cursor was set
 * back, or the record made by force.  It comes once, by these rules:
 *	idle for long enough, or released: as a pending entry does
 *	else: as new; the record follows it to the reader, but not with noack
 * A read with noack leaves nothing pending but what its `claim` asked for.
 */
#include "postgres.h"

#include "storage/proclist.h"

#include "command/choose.h"
#include "store/allowance.h"
#include "store/memory.h"
#include "store/released.h"
#include "view/walk.h"

/* May we give the entry to a consumer now?  (In flight or not aside.) */
static bool
may_give(Collect *c, StreamId id)
{
	EngHandle	by;

	if (sid_cmp(id, c->trimmed) < 0 || (c->u->n > 0 && unseen_has(c->u, id)))
		return false;
	by = strm_deleting_by(c->ss, id);
	return by == 0 || by == c->part;
}

/* Put it in flight; counted: in the group's lag.  False: there is no
 * memory for more. */
static bool
put_in_flight(Collect *c, StreamId id, bool counted)
{
	if (!c->registers)
		return true;
	c->full = !strm_flight_begin(c->g, id, c->part, counted);
	return !c->full;
}

/* --- 1. and the records of 2. --- */

/* An entry that repeats its last attempt (suspects.h) gets that attempt's number again. */
static inline void
limit_attempt(const Collect *c, Chosen *ch)
{
	if (unlikely(ch->before >= c->tries))
	{
		ch->before = c->tries - 1;
		ch->record.count = c->tries;
	}
}

/* Does what is read with noack stay pending?  Only what `claim` asks for. */
static bool
stays_pending(const Collect *c, const SeenRecord *r)
{
	return !c->spec->noack || (r->owned && c->spec->claim >= 0);
}

/* As it was before, and what it is from now on. */
static void
deliver_again(const Collect *c, Chosen *ch, const SeenRecord *r)
{
	ch->record = (GopRecord) {r->id, Min(r->count + 1, (uint64) PG_INT64_MAX)};
	ch->before = r->count;
	ch->idle = !r->owned || r->time > c->now ? 0 : c->now - r->time;
	ch->acked = !stays_pending(c, r);
}

/*
 * A later batch resumes behind the released records that were blocked.  By then their lane may be
 * free, and a redriven record has no hold to keep its place, so the call must stay out of the lane.
 */
static bool
record_waits(Collect *c, int lane, const SeenRecord *r)
{
	bool		queues = lane >= 0 && !r->owned && r->flight == 0;

	/* A parked entry has no place in its lane, so it must not block those behind it. */
	if (record_is_parked(r))
		return lane >= 0 && strm_lane_busy(c->g, c->base, (uint32) lane, r->id, false);
	if (queues && laneset_has(&c->call->left_behind, lane))
		return true;
	if (!lane_taken(c, lane, r->id, false))
		return false;
	if (queues)
		laneset_add(&c->call->left_behind, lane);
	return true;
}

/* A purge holds shared memory until commit, so one call purges one orphan per this many bytes. */
#define MEMORY_PER_PURGE	4096

/*
 * As in Redis, a read with `claim` leaves orphans for XAUTOCLAIM to report.  It leaves only this
 * many, since every read walks over them, and none that could block a key.
 */
#define ORPHANS_KEPT	100

/*
 * The record is due, but this transaction has no entry for it.  Purge it, unless that is our own
 * doing and could be rolled back.  False: the batch ends.
 */
static bool
purge_orphan(Collect *c, const SeenRecord *r)
{
	if (r->flight != 0 || overlay_record(c->gp, r->id) != NULL || merged_exists(c->ss, r->id) ||
		c->call->purged + c->norphans >= strm_memory_size() / MEMORY_PER_PURGE)
		return !away_missing();
	if (away_missing())
		return false;
	if (c->spec->claim >= 0 && c->order_key.len == 0 && c->call->kept < ORPHANS_KEPT)
	{
		c->call->kept++;
		return true;
	}
	c->call->met_orphan = true;
	if (c->orphans == NULL || c->norphans == BATCH)
	{
		c->again = true;
		return false;
	}
	c->full = !strm_flight_purge(c->g, r->id, c->part);
	if (!c->full)
		c->orphans[c->norphans++] = (GopRecord) {r->id};
	return !c->full;
}

/*
 * How often has the entry failed, for the size of its batch?  Without backoff or max_deliveries,
 * releases do not count: an entry that is released again and again would be delivered alone, first
 * and for ever.
 */
static uint64
failures(const Collect *c, const SeenRecord *r)
{
	bool		timed_out = r->owned && c->spec->claim < 0;

	return c->isolates || timed_out ? r->count : r->attempts;
}

RecordCheck
check_record(Collect *c, const SeenRecord *r)
{
	Flight		f = {0};

	/* the walk is one ahead: it may have been given as an entry of a gap */
	if (c->g != NULL)
		(void) strm_flight_get(c->g, r->id, &f);
	if (f.part != r->flight || (f.part != 0 && f.part != c->part))
		return RECORD_PASSED;
	if (!live_has(c->ss, c->p, r->id))
		return purge_orphan(c, r) ? RECORD_PASSED : RECORD_ENDS_BATCH;
	if (!may_give(c, r->id) || overlay_undelivered(c->gp, c->base, r->id))
		return RECORD_PASSED;
	/* Recording the backoff of a claim that was rolled back would unpark the entry. */
	if (record_is_parked(r) ? f.due > c->now
		: put_aside(c, r->id, &f, r->count, r, STREAMID_MIN, false))
		return RECORD_PASSED;
	return RECORD_FREE;
}

bool
take_record(Collect *c, const SeenRecord *r, int lane)
{
	Chosen	   *ch = &c->claims[c->nclaims];

	if ((c->lanes && !hold_lane(c, lane, r->id)) || stops_for_redrive(c, r->id))
		return false;
	ch->was_ours = r->flight != 0;
	if (!goes_along(c, r->count, failures(c, r)) ||
		(!ch->was_ours && !put_in_flight(c, r->id, false)))
		return false;
	if (ch->was_ours && c->registers)
		strm_flight_set_aside(c->g, r->id, false);
	deliver_again(c, ch, r);
	limit_attempt(c, ch);
	c->nclaims++;
	if (c->lanes)
		note_joined(c, queue_of(lane));
	return true;
}

bool
choose_record(Collect *c, const SeenRecord *r)
{
	RecordCheck check = check_record(c, r);
	int			lane;

	c->record_lane = -1;
	if (check != RECORD_FREE)
		return check == RECORD_PASSED;
	if (!c->lanes || (c->order_key.uses & KEY_PRIORITY))
		return take_record(c, r, -1);
	lane = lane_of(c, c->p, r->id);
	c->examined++;
	if (away_missing())
		return false;
	if (keeps_key_order(c))
	{
		if (!record_is_parked(r))
			c->record_lane = lane;
		if (record_waits(c, lane, r))
			return true;
	}
	/* An entry that has timed out keeps its slot. */
	if (r->owned || !lane_is_full(c, lane))
		return take_record(c, r, lane);
	c->record_lane = (int) queue_of(lane);
	return true;
}

/*
 * Has the read found as many exhausted entries as it can park?  Then it leaves the remaining
 * records to the next one.  A read that parks anything returns without waiting.
 */
static bool
parks_enough(const Collect *c)
{
	return c->registers ? c->aside.cap > 0 && c->exhausted > c->aside.cap : c->exhausted > 0;
}

/* Is there any use in walking over records of that kind? */
static bool
any_record(const Collect *c, const SeenWalk *w, uint64 oldest, uint64 upto)
{
	return w->with_own || (c->base != NULL && oldest <= upto) || (c->gp != NULL && c->gp->released);
}

/* False: no record is idle for long enough. */
static inline bool
begin_idle_walk(Collect *c, StreamId from)
{
	uint64		upto;

	if (c->idle == PG_UINT64_MAX || c->now < c->idle || c->call->idle_done)
		return false;
	upto = c->now - c->idle;
	if (!any_record(c, &c->call->idle_walk, c->base ? c->base->pending.oldest_owned : 0, upto))
		return false;
	c->call->idle_walk.filter.base = (PendingFilter) {.owned = true, .owned_upto = upto};
	/* what this call has claimed is not idle, though by the clock it may be */
	seen_walk_begin(&c->call->idle_walk, from);
	return true;
}

void
first_timed_out(Collect *c, Released *next)
{
	next->walk = &c->call->idle_walk;
	next->skips = false;
	next->has = begin_idle_walk(c, c->call->timeouts_from) && seen_walk_next(next->walk, &next->r);
}

static void
choose_idle(Collect *c)
{
	SeenRecord	r;
	bool		any = false;

	if (!begin_idle_walk(c, c->call->idle_from))
		return;
	while (chosen(c) < c->want && !parks_enough(c))
	{
		if (!seen_walk_next(&c->call->idle_walk, &r))
		{
			c->call->idle_done = true;
			break;
		}
		any = true;
		if (!choose_record(c, &r))
			break;
		c->call->idle_from = r.id;
		c->call->idle_done = !sid_next(&c->call->idle_from);
	}
	c->nidle = c->nclaims;
	note_isolated(c);
	c->stale = c->stale || !any;
}

/* With order_key, an entry that has timed out has its key to itself, so it crowds out nobody. */
static bool
idle_may_take_turns(const Collect *c)
{
	return c->lanes && c->order_key.uses == KEY_FAIR && c->registers && c->spec->claim < 0;
}

/* --- entries to be delivered --- */

/* Does a record of the group lie between these two entries?  Then a run ends
 * there (which counts for the memory set aside). */
static bool
breaks_run(Collect *c, StreamId before, StreamId id)
{
	StreamId	lo = before;
	StreamId	hi = id;

	if (!sid_next(&lo) || !sid_prev(&hi) || sid_cmp(lo, hi) > 0)
		return false;
	return c->base != NULL && c->base->pending.n > 0 &&
		pending_any(&StrmArena, &c->base->pending, lo, hi);
}

/* May an id between these still be committed by another? */
static bool
reserved_between(Collect *c, StreamId lo, StreamId hi)
{
	for (EngHandle h = c->ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
	{
		Part	   *part = STRM_PTR(Part, h);

		if (h != c->part && part->reserved > 0 &&
			sid_cmp(part->min_id, hi) < 0 && sid_cmp(part->max_id, lo) > 0)
			return true;
	}
	return false;
}

/*
 * No entry lies in (after, hi], the end of a gap.  If none can come there any
 * more, it is no gap: it goes with the run before, or by itself.  (Where
 * entries are delivered in order the engine has mostly done this.)
 */
static void
take_rest(Collect *c, StreamId after, StreamId hi, bool in_run)
{
	StreamId	end = hi;

	if (!c->hints || c->base == NULL || c->gp == NULL || c->gp->cursor_set ||
		sid_cmp(after, hi) >= 0 || sid_cmp(hi, c->base->cursor) > 0 || !sid_next(&end) ||
		reserved_between(c, after, end) || breaks_run(c, after, end))
		return;
	if (in_run)
		c->runs[c->nruns - 1].last = hi;
	else if (c->nempty < c->want)
	{
		c->nempty++;
		c->runs[c->nruns++] = (GopRun) {.after = after, .last = hi};
	}
}

/* Is there any record of ours or the group's in (after, hi]? */
static bool
any_record_in(const Collect *c, StreamId after, StreamId hi)
{
	return c->base != NULL && c->base->pending.n > 0 && sid_next(&after) &&
		pending_any(&StrmArena, &c->base->pending, after, hi);
}

/* How the entry is delivered; recorded: there may be a record of it. */
static void
deliver_entry(const Collect *c, Chosen *ch, StreamId id, const Flight *f, bool recorded)
{
	SeenRecord	r;

	*ch = (Chosen) {
		.record = {id, (uint64) f->attempts + 1}, .before = f->attempts,
		.was_ours = f->part != 0, .flags = c->spec->noack ? GOP_NOACK : 0
	};
	if (!recorded || !seen_record(c->gt, c->gp, c->base, c->g, id, &r))
		return;
	if (!r.owned || (c->now >= c->idle && r.time <= c->now - c->idle))
	{
		deliver_again(c, ch, &r);
		ch->flags = ch->acked ? GOP_NOACK : 0;
	}
	else if (c->spec->noack)
		ch->flags |= GOP_KEEP;
}

/* The state of a pass over undelivered entries. */
typedef struct Pass
{
	StreamId	prev;			/* no entry lies between this and the next one */
	StreamId	taken_to;		/* up to here nothing is free any more */
	bool		in_run;			/* the next entry may join the last run */
	bool		recorded;		/* entries may have pending records */
	bool		whole;			/* everything so far is in flight, */
	bool		mine;			/* and by us */
} Pass;

/* Continue the pass with the ids in (after, hi]. */
static void
enter_range(const Collect *c, Pass *s, StreamId after, StreamId hi)
{
	s->in_run = s->in_run && sid_cmp(s->prev, after) == 0;
	s->prev = after;
	/* what we trim is no part of a run: nobody could say how many entries lie there */
	if (c->p != NULL && sid_cmp(c->p->trim_to, after) > 0)
	{
		s->prev = c->p->trim_to;
		(void) sid_prev(&s->prev);
	}
	s->recorded = any_record_in(c, after, hi);
}

static void
pass_taken(Collect *c, Pass *s, StreamId id)
{
	s->prev = id;
	if (s->whole)
		s->taken_to = id;
	if (s->mine)
		c->passed = id;
}

static void
pass_waiting(Pass *s, StreamId id)
{
	s->in_run = s->whole = s->mine = false;
	s->prev = id;
}

/* Add the entry that has been prepared in c->fresh to the batch. */
static void
add_to_run(Collect *c, Pass *s, StreamId id)
{
	const Chosen *ch = &c->fresh[c->nfresh++];

	if (!s->in_run || ch[-1].was_ours != ch->was_ours || ch[-1].flags != ch->flags ||
		breaks_run(c, s->prev, id))
		c->runs[c->nruns++] = (GopRun) {.after = s->prev};
	c->runs[c->nruns - 1].last = id;
	c->runs[c->nruns - 1].n++;
	s->in_run = true;
	/* if that is rolled back to a savepoint, it remains in flight, to be delivered by us */
	s->whole = s->whole && !ch->was_ours;
	pass_taken(c, s, id);
}

/* Choose a live entry if it is free.  counted: in the group's lag.  False: the pass must stop. */
static bool
choose_entry(Collect *c, Pass *s, StreamId id, int lane, bool counted)
{
	Chosen	   *ch = &c->fresh[c->nfresh];
	Flight		f = {0};
	const OwnRecord *own;
	bool		ours;

	if (c->g != NULL)
		(void) strm_flight_get(c->g, id, &f);
	ours = f.part != 0 && f.part == c->part;
	own = ours ? overlay_record(c->gp, id) : NULL;
	/* (of a group that we have made again we know what it has given) */
	if (f.part != 0 && (!ours || (own != NULL ? own->given : !c->gp->hides)))
	{
		block_lane(c, lane);
		s->in_run = false;
		s->mine = s->mine && ours;
		pass_taken(c, s, id);
		return true;
	}
	if (!may_give(c, id) || (lane >= 0 && lane_taken(c, lane, id, !s->recorded && f.attempts == 0)))
	{
		block_lane(c, lane);
		pass_waiting(s, id);
		return !keywalk_takes_over(c) && c->behind < BEHIND_MAX;
	}
	if (c->per_key != 0 && lane_is_full(c, lane))
	{
		/* Passing it adds a gap. */
		c->behind = c->base != NULL && backlog_throttled(c->base) ? BEHIND_MAX : c->behind + 1;
		pass_waiting(s, id);
		return c->behind < BEHIND_MAX;
	}
	if (stops_for_redrive(c, id))
		return false;
	deliver_entry(c, ch, id, &f, ours || s->recorded);
	if (f.due <= c->now && ch->before < c->tries && !goes_along(c, ch->before, f.attempts))
		return false;
	if (!c->in_order && reserved_between(c, s->prev, id))
	{
		s->in_run = s->whole = false;
		s->prev = id;
		(void) sid_prev(&s->prev);
	}
	if (put_aside(c, id, &f, ch->before, NULL, s->prev, counted))
	{
		pass_waiting(s, id);
		return true;
	}
	if ((c->lanes && !hold_lane(c, lane, id)) || (!ours && !put_in_flight(c, id, counted)))
		return false;
	if (c->lanes)
	{
		c->keyless += lane < 0;
		ch->lane = (uint16) queue_of(lane);
		note_joined(c, ch->lane);
	}
	limit_attempt(c, ch);
	add_to_run(c, s, id);
	return true;
}

bool
choose_item(Collect *c, const KeyItem *item, int lane)
{
	Pass		s = {0};
	bool		counted = c->base != NULL && (c->p == NULL || !pend_has(c->p, item->id));

	enter_range(c, &s, item->after, item->id);
	if (choose_entry(c, &s, item->id, lane, counted))
		return true;
	c->want = chosen(c);
	return false;
}

#define ST_SORT sort_chosen
#define ST_ELEMENT_TYPE Chosen
#define ST_COMPARE(a, b) sid_cmp((a)->record.id, (b)->record.id)
#define ST_SCOPE static
#define ST_DEFINE
#include "lib/sort_template.h"

#define ST_SORT sort_runs
#define ST_ELEMENT_TYPE GopRun
#define ST_COMPARE(a, b) sid_cmp((a)->last, (b)->last)
#define ST_SCOPE static
#define ST_DEFINE
#include "lib/sort_template.h"

/* Each entry is still a run of its own.  Once they are sorted, neighbours are joined. */
void
sort_batch(Collect *c)
{
	Assert(c->nruns == c->nfresh);
	sort_chosen(c->claims + c->nidle, c->nclaims - c->nidle);
	sort_chosen(c->fresh, c->nfresh);
	sort_runs(c->runs, c->nruns);
	c->nruns = Min(c->nfresh, 1);
	for (uint32 i = 1; i < c->nfresh; i++)
	{
		const Chosen *ch = &c->fresh[i];
		GopRun	   *before = &c->runs[c->nruns - 1];
		GopRun		run = c->runs[i];

		Assert(sid_cmp(run.after, before->last) >= 0);
		if (sid_cmp(run.after, before->last) == 0 && ch[-1].was_ours == ch->was_ours &&
			ch[-1].flags == ch->flags && !breaks_run(c, run.after, run.last))
		{
			before->last = run.last;
			before->n++;
		}
		else
			c->runs[c->nruns++] = run;
	}
}

/*
 * Walk over the live entries in (after, hi] and choose those that are free.
 * *taken_to: up to here nothing is free any more.  True: and nothing is in all
 * of it.
 */
static bool
choose_entries(Collect *c, StreamId after, StreamId hi, StreamId *taken_to)
{
	Pass		s = {.taken_to = after, .whole = true, .mine = c->registers};
	StreamId	id = after;
	LiveWalk	w;

	*taken_to = after;
	if (!sid_next(&id) || sid_cmp(id, hi) > 0)
		return true;
	enter_range(c, &s, after, hi);
	live_walk(&w, c->ss, c->p, id);
	if (c->lanes)
		w.order_key = &c->order_key;
	w.lane = -1;
	while (chosen(c) < c->want)
	{
		if (!live_next(&w, &id) || sid_cmp(id, hi) > 0)
		{
			if (away_missing())
				return false;
			take_rest(c, s.prev, hi, s.in_run);
			return s.whole;
		}
		c->examined++;
		if (!choose_entry(c, &s, id, w.lane, c->base != NULL && !w.gave_own))
			break;
		*taken_to = s.taken_to;
	}
	return false;
}

/* --- 2.: gaps and released records together, in order of id --- */

static void
first_released(Collect *c, Released *next)
{
	SeenWalk   *w = &c->call->free_walk;

	next->has = false;
	next->walk = w;
	w->filter.fatal = c->spec->claims_fatal && c->tries == PG_UINT64_MAX;
	if (!any_record(c, w, c->base ? c->base->pending.oldest_released : 0, c->now) &&
		!(w->filter.fatal && c->base != NULL && c->base->pending.parked > 0))
		return;
	w->filter.base = (PendingFilter) {.released = true, .released_upto = c->now};
	seen_walk_begin(w, c->call->released_from);
	next->has = seen_walk_next(w, &next->r);
	c->stale = c->stale || !next->has;

	/* The index does not know about this transaction's changes. */
	next->skips = c->lanes && released_worth_indexing(c->base) &&
		(c->gp == NULL || (!c->gp->released && !c->gp->any_dropped && c->gp->nadmin == 0));
	next->blocked = 0;
	memset(&next->closed, 0, sizeof(next->closed));
}

/*
 * The record has been chosen or is blocked, so the rest of its lane must wait.  Skip to the next
 * record of another lane, once blocked records have cost about as much as that search.
 */
static void
close_lane(Collect *c, Released *next, bool blocked)
{
	laneset_add(&next->closed, (uint32) c->record_lane);
	if (!blocked)
		return;
	if (c->exclusive)
		released_set_lane(c->g, next->r.id, (uint32) c->record_lane);
	if (++next->blocked < 2 + c->g->released_steps / 2)
		return;
	next->blocked = 0;
	if (!c->exclusive)
	{
		c->again = true;
		return;
	}
	AssertLockedExclusive(c->ss);
	next->skips = sid_cmp(next->r.id, STREAMID_MAX) < 0 && released_index(c->g, c->base);
	if (next->skips)
		seen_walk_begin(&c->call->free_walk,
						released_next(c->g, c->base, &next->closed, next->r.id));
}

void
next_released(Collect *c, Released *next)
{
	next->has = !parks_enough(c) && seen_walk_next(next->walk, &next->r);
}

void
skip_released(Collect *c, Released *next, uint32 lane)
{
	c->record_lane = (int) lane;
	if (next->skips && !(c->order_key.uses & KEY_PRIORITY))
		close_lane(c, next, true);
	next_released(c, next);
}

bool
choose_released(Collect *c, Released *next, StreamId upto)
{
	while (next->has && sid_cmp(next->r.id, upto) <= 0)
	{
		uint32		nclaims = c->nclaims;

		if (!wants_more(c) || !choose_record(c, &next->r))
			return false;
		if (next->skips && c->record_lane >= 0)
			close_lane(c, next, c->nclaims == nclaims);
		c->call->released_from = next->r.id;
		next_released(c, next);
	}
	return wants_more(c);
}

void
close_empty_gaps(Collect *c, KeyWalk *w)
{
	for (uint32 i = 0; i < c->nfresh; i++)
	{
		uint32		n = c->nruns;
		uint32		at = n;
		GopRun		run = {0};

		if (!keywalk_empty_gap(w, &run.after, &run.last))
		{
			if (c->in_order)
				return;
			continue;
		}
		(void) sid_prev(&run.after);
		while (at > 0 && sid_cmp(c->runs[at - 1].after, run.last) >= 0)
			at--;
		if (at == 0 || sid_cmp(c->runs[at - 1].last, run.after) <= 0)
			take_rest(c, run.after, run.last, false);
		if (c->nruns > n)
		{
			memmove(&c->runs[at + 1], &c->runs[at], (n - at) * sizeof(GopRun));
			c->runs[at] = run;
		}
	}
}

/* With an index of waiting entries, it replaces the walk up to c->covered, new entries included. */
static void
choose_indexed(Collect *c, Released *released)
{
	Pass		s = {0};
	Candidate	next;
	KeyWalk		w;

	if (!keywalk_begin(&w, c))
		return;
	while (wants_more(c) && keywalk_next(&w, &next) && choose_released(c, released, next.item.id))
	{
		enter_range(c, &s, next.item.after, next.item.id);
		if (!choose_entry(c, &s, next.item.id, next.lane, true))
			c->want = chosen(c);
	}
	c->covered = w.covered;
	if (c->hints)
		close_empty_gaps(c, &w);
	keywalk_end(&w);
}

/* Let the group's key, or its circuit breaker, choose the entries up to c->covered. */
static void
choose_out_of_order(Collect *c, Released *released)
{
	bool		samples = c->outage == PROBE_NEWEST || c->outage == PROBE_ANYWHERE;
	bool		fifo = c->order_key.uses & KEY_FIFO;
	bool		turns = (c->order_key.uses & KEY_PRIORITY) || samples;

	if (c->lanes && (c->order_key.uses & KEY_FAIR) && choose_in_turns(c, released))
		return;
	if (c->idle_in_turns && wants_more(c))
		choose_idle(c);
	if (c->outage == OUTAGE_OPEN || (samples && !fifo))
		choose_in_outage(c, released);
	if (!c->lanes || !sid_is_zero(c->covered) || !wants_more(c))
		return;
	if (!(turns && choose_in_turns(c, released)) && fifo && wants_more(c))
		choose_indexed(c, released);
}

static void
choose_given_back(Collect *c)
{
	bool		gaps = c->base != NULL && (c->gp == NULL || !c->gp->cursor_set);
	StreamId	from = c->g != NULL ? c->g->gap_from : STREAMID_MIN;
	StreamId	after;
	StreamId	hi;
	Released	next;
	bool		hint = c->hints && c->g != NULL;

	if (c->registers && c->base != NULL && may_have_hastened(c->g) && !keeps_key_order(c))
	{
		choose_hastened(c);
		if (!wants_more(c))
			return;
	}
	first_released(c, &next);
	if (c->lanes || c->outage != OUTAGE_NONE)
	{
		choose_out_of_order(c, &next);
		if (!wants_more(c))
			return;
	}
	if (!sid_is_zero(c->covered) && sid_cmp(c->covered, from) >= 0)
	{
		from = c->covered;
		gaps = sid_next(&from) && gaps;
		hint = false;
	}
	while (gaps && idset_next(&StrmArena, &c->base->gaps, from, &after, &hi))
	{
		StreamId	taken_to;
		bool		all;

		(void) sid_prev(&after);
		if (!choose_released(c, &next, after))
			return;
		from = next.has && sid_cmp(next.r.id, hi) < 0 ? next.r.id : hi;
		all = choose_entries(c, after, from, &taken_to);
		/* as long as all of it is in flight the next need not look there */
		if (all)
			taken_to = from;
		if (hint && sid_next(&taken_to) && sid_cmp(taken_to, c->g->gap_from) > 0)
		{
			c->g->gap_from = taken_to;
			strm_hint_raised(c->ss, taken_to);
		}
		hint = hint && all;
		gaps = sid_next(&from);
		/* The rest of this gap was not examined, so later entries could overtake it. */
		if (c->behind >= BEHIND_MAX)
		{
			(void) choose_released(c, &next, STREAMID_MAX);
			c->want = chosen(c);
		}
	}
	(void) choose_released(c, &next, STREAMID_MAX);
}

/* 3. */
static void
choose_new(Collect *c)
{
	StreamId	after = overlay_merged_cursor(c->base, c->gp);
	StreamId	taken_to;
	bool		ours = c->gp != NULL && c->gp->cursor_set;
	bool		others = false; /* have what is not looked at, and may give it back */

	if (ours)
		after = c->gp->cursor;
	else if (c->g != NULL && sid_cmp(c->g->new_from, after) > 0)
	{
		after = c->g->new_from;
		others = c->g->nuses > 1;
	}
	if (c->gp != NULL && sid_cmp(c->gp->skipped, after) > 0)
		after = c->gp->skipped;
	if (c->gp != NULL && c->gp->nadmin == 0 && sid_cmp(c->gp->passed, after) >= 0)
	{
		after = c->gp->passed;
		others = false;
	}
	if (sid_cmp(c->covered, after) > 0)
	{
		/* Entries below may be waiting, so the hints stay. */
		(void) choose_entries(c, c->covered, c->limit, &taken_to);
		return;
	}
	c->passed = STREAMID_MIN;
	(void) choose_entries(c, after, c->limit, &taken_to);
	if (!c->registers || c->gp == NULL || c->g == NULL)
		return;
	/* (nothing comes later below what is delivered in order) */
	if (c->in_order && !others && sid_cmp(c->passed, c->gp->passed) > 0)
		c->gp->passed = c->passed;
	/* ids above may be given out again if the transactions that have them roll back */
	if (sid_cmp(taken_to, c->ss->stream.last_id) > 0)
		taken_to = c->ss->stream.last_id;
	if (c->hints && !ours && sid_is_zero(c->gp->skipped) && sid_cmp(taken_to, c->g->new_from) > 0)
	{
		c->g->new_from = taken_to;
		strm_hint_raised(c->ss, taken_to);
	}
}

/* A probe usually finds a new entry at once, but with a key the older ones must come first. */
static void
choose_all(Collect *c)
{
	if (!c->registers && !c->lanes)
		choose_new(c);
	skip_isolated(c);
	c->idle_in_turns = idle_may_take_turns(c);
	if (!c->idle_in_turns && wants_more(c))
		choose_idle(c);
	if (wants_more(c))
		choose_given_back(c);
	if ((c->registers || c->lanes) && wants_more(c))
		choose_new(c);
	return_to_isolated(c);
}

/* The same for a group with limits, which lower c->want for each kind of entry. */
static void
choose_allowed(Collect *c, const PolicyOptions *options)
{
	Limited		limited = {c->ss, c->base, c->g, options};
	uint32		asked = c->want;
	Allowance	a = strm_allowance(&limited, asked, c->idle);
	uint32		total = (uint32) Min(asked, a.total);

	c->allowed_at = a.due;
	c->limited = true;
	if (total == 0)
		return;
	/* With a limit on takeovers there are no slots. */
	c->want = (uint32) Min(total, a.takeovers);
	skip_isolated(c);
	/* Turns do not tell takeovers from the entries that need a slot. */
	c->idle_in_turns = a.slots >= c->want && idle_may_take_turns(c);
	if (!c->idle_in_turns && wants_more(c))
		choose_idle(c);
	if (a.slots < c->want)
		c->want = Min(c->want, chosen(c) + (uint32) a.slots);
	if (wants_more(c))
		choose_given_back(c);
	if (wants_more(c))
		choose_new(c);
	return_to_isolated(c);
	if (c->registers)
		strm_allowance_spend(&limited, chosen(c));
	else
		c->want = asked;		/* a probe may be repeated */
}

void
collect_given(Collect *c)
{
	GroupPolicy policy;
	StreamId	top = c->p != NULL ? pend_top(c->p) : c->ss->stream.last_id;

	if (sid_cmp(c->ss->stream.last_id, top) > 0)
		top = c->ss->stream.last_id;
	c->again = c->scanned = c->lanes = false;
	c->order_key.len = c->order_key.uses = 0;
	c->per_key = 0;
	c->outage = OUTAGE_NONE;
	c->covered = STREAMID_MIN;
	c->free_lane = -1;
	c->behind = c->examined = 0;
	overlay_policy(c->base, c->gp, &policy);
	if (policy.options.paused)
		return;
	c->in_order = policy.in_order;
	c->limit = c->in_order ? view_cursor_hi(&c->gt->t, c->u, top) : top;
	c->idle = c->spec->claim >= 0 ? (uint64) c->spec->claim
		: policy.retry > 0 ? policy.retry : PG_UINT64_MAX;
	c->tries = policy.max_deliveries > 0 ? policy.max_deliveries : PG_UINT64_MAX;
	c->isolates = c->spec->claim < 0 && (policy.options.backoff.n > 0 || policy.max_deliveries > 0);
	c->trimmed = STREAMID_MIN;
	for (EngHandle h = c->ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
		if (h != c->part && sid_cmp(STRM_PTR(Part, h)->trim_to, c->trimmed) > 0)
			c->trimmed = STRM_PTR(Part, h)->trim_to;
	unseen_sort(c->u);
	if (policy_has_key(&policy.options) && !begin_keys(c, &policy.options))
		return;
	if (policy.options.backoff.n > 0)
		check_outage(c);
	if (c->lanes)
		c->blocked = c->call->left_behind;

	if (policy_has_limits(&policy.options))
		choose_allowed(c, &policy.options);
	else
		choose_all(c);
	/* Let the next read skip the blocks that earlier ones have parked. */
	if (c->registers && c->base != NULL && parks_enough(c))
		pending_tighten(&StrmArena, &c->base->pending);
	if (c->lanes && c->exclusive)
		count_key_use(c);
	if (c->lanes && c->registers && (c->order_key.uses & KEY_FAIR))
		mark_first_attempts(c);
	if (c->registers && policy.options.backoff.n > 0)
		note_first_attempts(c);
	c->yields = c->scanned && !proclist_is_empty(&c->ss->lock.waiters);
}
