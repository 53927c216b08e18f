/*
 * deliver.c
 *	  xreadgroup `>`: choosing what a consumer is given.
 *
 * In this order, each from the lowest id:
 *	1. pending entries idle for long enough, where the call or the group's
 *	   policy asks for them;
 *	2. what was given back: released records that are due, and entries in the
 *	   gaps below the cursor;
 *	3. new entries, in a group that delivers in order only below the horizon.
 * What another transaction has in flight or is removing is passed over.  So is
 * what the snapshot does not see: no consumer owns an entry it is not shown.  And so is
 * what waits after a failure; a read that gets something writes it down (aside.c).
 *
 * Choosing and putting in flight happen under one holding of the lock, a batch
 * at a time.  A call that finds nothing writes nothing, except a consumer that
 * was not there before.  So one that would have to begin writing looks first
 * whether there is anything, in the order that shows it soonest.
 *
 * Runs (engine/group.h) come from the walk: an entry passed over ends one, and
 * so does an id that another transaction has reserved.
 *
 * Entries that have left memory are read from their rows (journal/away.h).  What is
 * chosen ends where a row is missing, and goes on from there when it was fetched.
 *
 * An entry may be new to the group and still have a record: the cursor was set
 * back, or the record made by force.  It comes once, by these rules:
 *	idle for long enough, or released: as a pending entry does
 *	else: as new; the record follows it to the reader, but not with noack
 * A read with noack leaves nothing pending but what its `claim` asked for.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "command/collect.h"
#include "journal/away.h"
#include "view/walk.h"

static bool
wants_more(const Collect *c)
{
	return !c->full && chosen(c) < c->want && !away_missing();
}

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

static bool
choose_record(Collect *c, const SeenRecord *r)
{
	Chosen	   *ch = &c->claims[c->nclaims];
	Flight		f = {0};

	/* the walk is one ahead: it may have been given as an entry of a gap */
	if (c->g != NULL)
		(void) strm_flight_get(c->g, r->id, &f);
	if (f.part != r->flight || (f.part != 0 && f.part != c->part) ||
		!may_give(c, r->id) || overlay_undelivered(c->gp, c->base, r->id))
		return true;
	if (!live_has(c->ss, c->p, r->id))
		return !away_missing();
	if (put_aside(c, r->id, &f, r->count, r, STREAMID_MIN, false))
		return true;
	if (c->lanes)
	{
		int			lane = lane_of(c, c->p, r->id);

		if (away_missing())
			return false;
		if (lane_taken(c, lane, r->id, false))
			return true;
		if (!hold_lane(c, lane, r->id))
			return false;
	}
	if (stops_for_redrive(c, r->id))
		return false;
	ch->was_ours = r->flight != 0;
	if (!goes_along(c, r->count, c->isolates ? r->count : r->attempts) ||
		(!ch->was_ours && !put_in_flight(c, r->id, false)))
		return false;
	deliver_again(c, ch, r);
	c->nclaims++;
	return true;
}

/* Is there any use in walking over records of that kind? */
static bool
any_record(const Collect *c, const SeenWalk *w, uint64 oldest, uint64 upto)
{
	return w->with_own || (c->base != NULL && oldest <= upto) || (c->gp != NULL && c->gp->released);
}

static void
choose_idle(Collect *c)
{
	uint64		upto;
	SeenRecord	r;
	bool		any = false;

	if (c->idle == PG_UINT64_MAX || c->now < c->idle || c->call->idle_done)
		return;
	upto = c->now - c->idle;
	if (!any_record(c, &c->call->idle_walk, c->base ? c->base->pending.oldest_owned : 0, upto))
		return;
	c->call->idle_walk.filter.base = (PendingFilter) {.owned = true, .owned_upto = upto};
	/* what this call has claimed is not idle, though by the clock it may be */
	seen_walk_begin(&c->call->idle_walk, c->call->idle_from);
	while (chosen(c) < c->want)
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
	c->stale = c->stale || !any;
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

	if (!c->hints || c->base == NULL || c->gp->cursor_set || sid_cmp(after, hi) >= 0 ||
		sid_cmp(hi, c->base->cursor) > 0 || !sid_next(&end) || reserved_between(c, after, end) ||
		breaks_run(c, after, end))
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

/*
 * Walk over the live entries in (after, hi] and choose those that are free.
 * *taken_to: up to here nothing is free any more.  True: and nothing is in all
 * of it.
 */
static bool
choose_entries(Collect *c, StreamId after, StreamId hi, StreamId *taken_to)
{
	StreamId	prev = after;
	StreamId	from = after;
	StreamId	id;
	bool		in_run = false;
	const Chosen *last = NULL;	/* of the run */
	bool		recorded;
	bool		whole = true;	/* everything so far is in flight, */
	bool		mine = c->registers;	/* and by us */
	LiveWalk	w;

	*taken_to = after;
	if (!sid_next(&from) || sid_cmp(from, hi) > 0)
		return true;
	/* what we trim is no part of a run: nobody could say how many entries lie there */
	if (c->p != NULL && sid_cmp(c->p->trim_to, from) > 0)
	{
		prev = c->p->trim_to;
		(void) sid_prev(&prev);
	}
	recorded = any_record_in(c, after, hi);
	live_walk(&w, c->ss, c->p, from);
	if (c->lanes)
		w.order_key = &c->order_key;
	w.lane = -1;
	for (;;)
	{
		Flight		f = {0};
		OwnRecord  *own;
		bool		ours;
		Chosen	   *ch = &c->fresh[c->nfresh];

		if (chosen(c) >= c->want)
			return false;
		if (!live_next(&w, &id) || sid_cmp(id, hi) > 0)
		{
			if (away_missing())
				return false;
			take_rest(c, prev, hi, in_run);
			return whole;
		}
		if (c->g != NULL)
			(void) strm_flight_get(c->g, id, &f);
		ours = f.part != 0 && f.part == c->part;
		own = ours ? overlay_record(c->gp, id) : NULL;
		/* (of a group that we have made again we know what it has given) */
		if (f.part != 0 && (!ours || (own != NULL ? own->given : !c->gp->hides)))
		{
			block_lane(c, w.lane);
			in_run = false;
			prev = id;
			mine = mine && ours;
			if (whole)
				*taken_to = id;
			if (mine)
				c->passed = id;
			continue;
		}
		if (!may_give(c, id) || lane_taken(c, w.lane, id, !recorded && f.attempts == 0))
		{
			block_lane(c, w.lane);
			if (c->behind >= BEHIND_MAX)
				return false;
			in_run = whole = mine = false;
			prev = id;
			continue;
		}
		if (stops_for_redrive(c, id))
			return false;
		deliver_entry(c, ch, id, &f, ours || recorded);
		if (f.due <= c->now && ch->before < c->tries && !goes_along(c, ch->before, f.attempts))
			return false;
		if (!c->in_order && reserved_between(c, prev, id))
		{
			in_run = whole = false;
			prev = id;
			(void) sid_prev(&prev);
		}
		if (put_aside(c, id, &f, ch->before, NULL, prev, c->base != NULL && !w.gave_own))
		{
			in_run = whole = mine = false;
			prev = id;
			continue;
		}
		else if (in_run && (last->was_ours != ours || last->flags != ch->flags || breaks_run(c, prev, id)))
			in_run = false;
		if (!hold_lane(c, w.lane, id) || (!ours && !put_in_flight(c, id, c->base != NULL && !w.gave_own)))
			return false;
		/* if that is rolled back to a savepoint, it remains in flight, to be delivered by us */
		whole = whole && !ours;
		last = ch;
		if (!in_run)
			c->runs[c->nruns++] = (GopRun) {.after = prev};
		in_run = true;
		c->runs[c->nruns - 1].last = id;
		c->runs[c->nruns - 1].n++;
		c->nfresh++;
		prev = id;
		if (whole)
			*taken_to = id;
		if (mine)
			c->passed = id;
	}
}

/* 2.: gaps and released records together, in order of id. */
static void
choose_given_back(Collect *c)
{
	bool		walk = any_record(c, &c->call->free_walk, c->base ? c->base->pending.oldest_released : 0, c->now);
	bool		gaps = c->base != NULL && (c->gp == NULL || !c->gp->cursor_set);
	StreamId	from = c->g != NULL ? c->g->gap_from : STREAMID_MIN;
	StreamId	lo;
	StreamId	hi;
	SeenRecord	r;
	bool		has = false;
	bool		hint = c->hints && gaps;

	if (walk)
	{
		c->call->free_walk.filter.base = (PendingFilter) {.released = true, .released_upto = c->now};
		seen_walk_begin(&c->call->free_walk, c->call->released_from);
		has = seen_walk_next(&c->call->free_walk, &r);
		c->stale = c->stale || !has;
	}
	while (wants_more(c))
	{
		bool		gap = gaps && idset_next(&StrmArena, &c->base->gaps, from, &lo, &hi);
		StreamId	taken_to;
		StreamId	after;
		StreamId	stop;
		bool		all;

		if (has && (!gap || sid_cmp(r.id, lo) < 0))
		{
			if (!choose_record(c, &r))
				return;
			c->call->released_from = r.id;
			has = seen_walk_next(&c->call->free_walk, &r);
			continue;
		}
		if (!gap)
			break;
		after = lo;
		(void) sid_prev(&after);
		stop = has && sid_cmp(r.id, hi) < 0 ? r.id : hi;
		all = choose_entries(c, after, stop, &taken_to);
		/* as long as all of it is in flight the next need not look there */
		if (all)
			taken_to = stop;
		if (hint && sid_next(&taken_to) && sid_cmp(taken_to, c->g->gap_from) > 0)
		{
			c->g->gap_from = taken_to;
			strm_hint_raised(c->ss, taken_to);
		}
		hint = hint && all;
		from = stop;
		if (!sid_next(&from))
			break;
	}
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
	c->passed = STREAMID_MIN;
	(void) choose_entries(c, after, c->limit, &taken_to);
	/* (nothing comes later below what is delivered in order) */
	if (c->registers && c->in_order && !others && sid_cmp(c->passed, c->gp->passed) > 0)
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

/* All of it.  Lock held; nothing is allocated. */
static void
collect_given(Collect *c)
{
	GroupPolicy policy;
	StreamId	top = c->p != NULL ? pend_top(c->p) : c->ss->stream.last_id;

	if (sid_cmp(c->ss->stream.last_id, top) > 0)
		top = c->ss->stream.last_id;
	overlay_policy(c->base, c->gp, &policy);
	if (policy.paused)
		return;
	c->in_order = policy.in_order;
	c->limit = c->in_order ? view_cursor_hi(&c->gt->t, c->u, top) : top;
	if (policy.backoff.n > 0)
		brake_in_outage(c);
	c->idle = c->spec->claim >= 0 ? (uint64) c->spec->claim : policy.retry > 0 ? policy.retry : PG_UINT64_MAX;
	c->tries = policy.max_deliveries > 0 ? policy.max_deliveries : PG_UINT64_MAX;
	c->isolates = c->spec->claim < 0 && (policy.backoff.n > 0 || policy.max_deliveries > 0);
	c->trimmed = STREAMID_MIN;
	for (EngHandle h = c->ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
		if (h != c->part && sid_cmp(STRM_PTR(Part, h)->trim_to, c->trimmed) > 0)
			c->trimmed = STRM_PTR(Part, h)->trim_to;
	unseen_sort(c->u);
	c->order_key = policy.order_key;
	if (c->order_key.len > 0 && !know_lanes(c))
		return;
	if (c->lanes && c->registers && c->g->lanes.nkeys > 2 * LANES)
		strm_lanes_tidy(c->g, c->base);

	/* whether there is anything is mostly seen at once from what is new (but not whose turn it is) */
	if (!c->registers && !c->lanes)
		choose_new(c);
	if (wants_more(c))
		choose_idle(c);
	if (wants_more(c))
		choose_given_back(c);
	if ((c->registers || c->lanes) && wants_more(c))
		choose_new(c);
}

static void
collect_init(Collect *c, GroupTarget *gt, GroupPend *gp, const ReadSpec *spec, Call *call, Unseen *u,
			 uint32 want)
{
	SeenFilter	none = {0};

	memset(c, 0, sizeof(*c));
	c->gt = gt;
	c->gp = gp;
	c->p = gt->t.pend;
	c->ss = gt->t.ss;
	c->part = c->p != NULL ? c->p->part : 0;
	c->spec = spec;
	c->u = u;
	c->want = want;
	c->call = call;
	c->now = call->now;
	c->claims = palloc(want * sizeof(Chosen));
	c->fresh = palloc(want * sizeof(Chosen));
	c->runs = palloc(2 * want * sizeof(GopRun));
	c->aside.cap = call->aside;
	if (c->aside.cap > 0)
		c->aside.item = palloc(c->aside.cap * sizeof(Aside));
	if (call->prepared)
		return;

	/*
	 * own records are of use only where we have released some, or are asked for idle ones that are
	 * no older.  The group's policy is not meant for them.
	 */
	seen_walk_prepare(&call->idle_walk, gt, gp, &none,
					  gp != NULL && spec->claim >= 0 && gp->oldest <= c->now &&
					  c->now - gp->oldest >= (uint64) spec->claim);
	seen_walk_prepare(&call->free_walk, gt, gp, &none, gp != NULL && gp->released);
	call->prepared = true;
}

static void
call_free(Call *call)
{
	if (call->prepared && call->idle_walk.own != NULL)
		pfree(call->idle_walk.own);
	if (call->prepared && call->free_walk.own != NULL)
		pfree(call->free_walk.own);
}

static void
collect_free(Collect *c)
{
	pfree(c->claims);
	pfree(c->fresh);
	pfree(c->runs);
	if (c->aside.cap > 0)
		pfree(c->aside.item);
	if (c->u->range != NULL)
		pfree(c->u->range);
}

/* The lower bounds of times had become too low. */
static void
tighten(GroupTarget *gt)
{
	StreamGroup *g;

	if (!strm_lock(gt->t.ss, gt->t.id, LW_EXCLUSIVE))
		return;
	g = group_find(&StrmArena, &gt->t.ss->stream, gt->name, gt->len);
	if (g != NULL)
		pending_tighten(&StrmArena, &g->pending);
	strm_unlock(gt->t.ss);
}

/* When a record of our own comes due that is not yet. */
static uint64
own_due(const Collect *c)
{
	HASH_SEQ_STATUS seq;
	OwnRecord  *r;
	uint64		due = PG_UINT64_MAX;

	if (c->gp == NULL || c->gp->records == NULL)
		return due;
	hash_seq_init(&seq, c->gp->records);
	while ((r = hash_seq_search(&seq)) != NULL)
	{
		uint64		idle = r->consumer < 0 ? 0 : (uint64) c->spec->claim;

		if (r->there && r->time != PENDING_NEVER && (r->consumer < 0 || c->spec->claim >= 0) && r->time + idle > c->now)
			due = Min(due, r->time + idle);
	}
	return due;
}

/* How many entries a read may have to put aside. */
static uint32
most_aside(const Collect *c)
{
	return c->tries != PG_UINT64_MAX ? ASIDE_MAX : c->g != NULL ? (uint32) Min(c->g->nfailed, ASIDE_MAX) : 0;
}

/* What a look has seen besides. */
typedef struct Looked
{
	bool		known;			/* the consumer is there */
	uint32		aside;			/* so many entries may have to be put aside */
} Looked;

/* Look whether there is anything; the consumer has been seen. */
static bool
look(GroupTarget *gt, const ReadSpec *spec, uint64 *due, Looked *looked)
{
	GroupPend  *gp = gpend_find(gt->t.pend, gt->name, gt->len);
	Call		call = {.now = strm_now_ms(), .most = spec->given + 1};
	Unseen		u = {0};
	Collect		c;
	bool		exists;
	bool		found;
	bool		uncounted = false;
	Consumer   *consumer = NULL;
	OwnConsumer *own;

	if (gp != NULL)
	{
		pend_refresh(gt->t.pend);
		overlay_refresh(gt->t.pend, gp);
	}
	else if (gt->t.pend != NULL)
		pend_refresh(gt->t.pend);
	collect_init(&c, gt, gp, spec, &call, &u, 1);
	do
	{
		if (!unseen_look(&gt->t, &u, LW_SHARED, LOOK_ENTRIES, GetActiveSnapshot()))
			strm_raise_no_group(gt);
		exists = overlay_exists(gt, gp);
		if (exists)
		{
			c.base = overlay_base(gt, gp);
			c.g = strm_share(c.ss, gt->name, gt->len, false);
			collect_given(&c);
			uncounted = c.base != NULL && c.base->uncounted;
			looked->aside = most_aside(&c);
			if (c.base != NULL && spec->consumer != NULL &&
				(consumer = group_consumer(&StrmArena, c.base, spec->consumer, spec->consumer_len)) != NULL)
				consumer->seen = Max(consumer->seen, c.now);
		}
		found = exists && (chosen(&c) > 0 || c.met_dead);
		strm_unlock(gt->t.ss);
	} while (!found && away_fetch_for((uint32) Min(spec->count, BATCH)));
	away_forget();
	if (!exists)
		strm_raise_no_group(gt);
	/* readers in line are woken by the lag */
	if (uncounted)
		away_count_lags(gt->t.ss, gt->t.id);
	if (c.stale && !found)
		tighten(gt);
	if (due != NULL)
		*due = own_due(&c);
	own = spec->consumer != NULL ? overlay_consumer(gp, spec->consumer, spec->consumer_len, NULL) : NULL;
	looked->known = own != NULL ? own->there : consumer != NULL;
	collect_free(&c);
	call_free(&call);
	return found;
}

bool
strm_group_changed(const GroupTarget *gt)
{
	const GroupPend *gp = gpend_find(gt->t.pend, gt->name, gt->len);

	return gt->t.pend != NULL && (gt->t.pend->nentries > 0 || (gp != NULL && gp->nadmin > 0));
}

bool
strm_group_ready(GroupTarget *gt, const ReadSpec *spec, uint64 *due)
{
	Looked		looked;

	return look(gt, spec, due, &looked);
}

/* --- taking --- */

static int
chosen_cmp(const void *a, const void *b)
{
	return sid_cmp(((const Chosen *) a)->record.id, ((const Chosen *) b)->record.id);
}

void
given_room(GivenList *out, int more)
{
	if (out->n + more <= out->cap)
		return;
	out->cap = Max(out->n + more, 2 * out->cap);
	out->item = out->item == NULL ? palloc_extended(out->cap * sizeof(Given), MCXT_ALLOC_HUGE)
		: repalloc_huge(out->item, (Size) out->cap * sizeof(Given));
}

static void
give(GivenList *out, const Chosen *ch)
{
	out->item[out->n++] = (Given) {.id = ch->record.id, .idle = ch->idle, .deliveries = ch->before};
}

/* The chosen ones as what is handed out: idle ones, then the rest by id. */
static void
give_all(Collect *c, GivenList *out)
{
	uint32		i = c->nidle;
	uint32		k = 0;

	for (uint32 n = 0; n < c->nidle; n++)
		give(out, &c->claims[n]);
	while (i < c->nclaims || k < c->nfresh)
		if (k >= c->nfresh || (i < c->nclaims && chosen_cmp(&c->claims[i], &c->fresh[k]) < 0))
			give(out, &c->claims[i++]);
		else
			give(out, &c->fresh[k++]);
}

/* What was given back to be delivered once, without becoming pending. */
static void
note_acked(Collect *c, GopRecord *records)
{
	Gop			op = {.kind = GOP_ACK};

	for (uint32 i = 0; i < c->nclaims; i++)
		if (c->claims[i].acked)
			records[op.nrecords++] = c->claims[i].record;
	if (op.nrecords > 0)
		gpend_add(c->p, c->gp, &op, NULL, records, false);
}

static void
note_claims(Collect *c, const Gop *like, GopRecord *records, bool ours)
{
	Gop			op = *like;
	uint32		n = 0;

	for (uint32 i = 0; i < c->nclaims; i++)
		if (c->claims[i].was_ours == ours)
			records[n++] = c->claims[i].record;
	if (n == 0)
		return;
	op.kind = GOP_SET;
	op.flags = GOP_ACTIVE;
	op.nrecords = n;
	gpend_add(c->p, c->gp, &op, NULL, records, !ours);
}

/* The entries that are delivered with these flags, and were in flight by us
 * already, or were not; `runs` has room for theirs. */
static void
note_fresh(Collect *c, const Gop *like, GopRun *runs, GopRecord *records, uint8 flags, bool ours)
{
	Gop			op = *like;
	uint32		at = 0;

	op.kind = GOP_DELIVER;
	op.flags = flags;
	op.count = 1;
	for (uint32 i = 0; i < c->nruns; i++)
	{
		const Chosen *ch = &c->fresh[at];

		at += c->runs[i].n;
		if (c->runs[i].n > 0 ? ch->was_ours != ours || ch->flags != flags
			: ours || flags != (c->spec->noack ? GOP_NOACK : 0))
			continue;
		runs[op.nruns++] = c->runs[i];
		for (uint32 k = 0; k < c->runs[i].n; k++)
		{
			records[op.nrecords++] = ch[k].record;
			if (ch[k].record.count != 1)
				op.count = 0;
		}
	}
	if (op.nrecords == 0)
		return;
	if (op.count == 1)
		op.flags |= GOP_ONE_COUNT;
	gpend_add(c->p, c->gp, &op, runs, records, !ours);
}

/* On the list, and out: nothing here can fail. */
static void
note_given(Collect *c, GopRun *runs, GopRecord *records, GivenList *out)
{
	Gop			like = {
		.consumer = c->spec->consumer, .consumer_len = c->spec->consumer_len,
		.has_consumer = true, .time = c->now
	};

	give_all(c, out);
	if (c->nclaims > 1)
		qsort(c->claims, c->nclaims, sizeof(Chosen), chosen_cmp);
	note_claims(c, &like, records, false);
	note_claims(c, &like, records, true);
	note_acked(c, records);
	/* those of the one kind lie between the others: a gap first, then filled */
	for (int ours = 0; ours <= 1; ours++)
	{
		if (c->spec->noack)
		{
			note_fresh(c, &like, runs, records, GOP_NOACK, ours);
			note_fresh(c, &like, runs, records, GOP_NOACK | GOP_KEEP, ours);
		}
		note_fresh(c, &like, runs, records, 0, ours);
	}
}

/* With nothing to hand out, what waits goes on waiting. */
static void
only_dead(AsideList *l)
{
	uint32		n = 0;

	for (uint32 i = 0; i < l->n; i++)
		if (l->item[i].due == PENDING_NEVER)
			l->item[n++] = l->item[i];
	l->n = n;
}

static void
note_dead(const AsideList *l, GivenList *out)
{
	uint32		n = 0;

	for (uint32 i = 0; i < l->n; i++)
		n += l->item[i].due == PENDING_NEVER;
	if (n == 0)
		return;
	out->dead = out->dead == NULL ? palloc(n * sizeof(DeadRecord))
		: repalloc(out->dead, (out->ndead + n) * sizeof(DeadRecord));
	for (uint32 i = 0; i < l->n; i++)
		if (l->item[i].due == PENDING_NEVER)
			out->dead[out->ndead++] = (DeadRecord) {
				.id = l->item[i].id, .deliveries = l->item[i].count, .number = l->item[i].number, .own = l->item[i].own
			};
}

/* A batch; returns how many there were. */
static uint32
take_batch(GroupTarget *gt, const ReadSpec *spec, Call *call, uint32 want, GivenList *out)
{
	/* (a record may be given and acknowledged) */
	uint32		aside = call->aside;
	GroupPend  *gp = group_prepare(gt, spec->consumer_len,
								   (spec->noack ? 2 * want : want) + aside, 2 * want + aside);
	GopRecord  *records = palloc((want + aside) * sizeof(GopRecord));
	GopRun	   *runs = palloc((2 * want + aside) * sizeof(GopRun));
	Unseen		u = {0};
	Collect		c;
	bool		exists;
	uint32		n;

	given_room(out, want);
	collect_init(&c, gt, gp, spec, call, &u, want);
	c.registers = true;
	c.hints = c.p->ndels == 0 && c.p->ntrims == 0;
	exists = group_lock(gt, gp, false, &u, &c.g);
	if (exists)
	{
		c.part = c.p->part;
		exists = overlay_exists(gt, gp);
		if (exists)
		{
			c.base = overlay_base(gt, gp);
			collect_given(&c);
			gp->aside = most_aside(&c);
		}
		if (c.nfresh > 0 && shelf_is_away(&c.ss->stream.shelf, c.fresh[c.nfresh - 1].record.id))
			away_note_given(c.ss, c.fresh[c.nfresh - 1].record.id);
		if (chosen(&c) == 0)
			only_dead(&c.aside);
		if (chosen(&c) == 0 && c.aside.n == 0)
			group_unlock_unused(gt, gp, c.g);
		else
		{
			aside_take(&c.aside, c.g, c.part);
			strm_unlock(gt->t.ss);
		}
	}
	n = chosen(&c);
	if (!exists && !gt->t.late)
		strm_raise_no_group(gt);
	if (n > 0 || c.aside.n > 0)
	{
		aside_note(&c.aside, c.p, gp, c.now, runs, records);
		note_dead(&c.aside, out);
		note_given(&c, runs, records, out);
		TEST_POINT("group-taken");
	}
	else if (c.full)
		strm_raise_full();
	pfree(records);
	pfree(runs);
	collect_free(&c);
	return n;
}

/* Is the subtransaction writing to the group already?  Then taking nothing
 * leaves nothing behind. */
static bool
writes_already(const GroupTarget *gt)
{
	const GroupPend *gp = gpend_find(gt->t.pend, gt->name, gt->len);

	return gp != NULL && gp->nops > 0 && TransactionIdIsValid(GetCurrentTransactionIdIfAny());
}

/* Rows that were missing.  Where they are damaged, what was taken is given, and the
 * next call tells. */
static bool
fetch_more(uint32 entries, bool any_taken)
{
	return any_taken ? away_try_fetch(entries) == AWAY_FETCHED : away_fetch_for(entries);
}

void
strm_group_read(GroupTarget *gt, const ReadSpec *spec, GivenList *out)
{
	Looked		seen = {.known = true};
	bool		looked = !writes_already(gt);
	Call		call = {.now = strm_now_ms(), .most = spec->given + spec->count};
	int			before = out->n;
	int64		left = !looked || look(gt, spec, NULL, &seen) ? spec->count : 0;

	if (left > 0 && !strm_open_write(gt->t.db, gt->t.name, gt->t.len, gt->t.need, &gt->t))
		strm_raise_no_group(gt);
	gt->t.until = spec->until;
	call.aside = looked ? seen.aside : Min(gpend_find(gt->t.pend, gt->name, gt->len)->aside, ASIDE_MAX);
	while (left > 0)
	{
		uint32		want = (uint32) Min(left, BATCH);
		uint32		n = take_batch(gt, spec, &call, want, out);

		call.given += n;
		left = call.most - spec->given - call.given;
		if (n > 0)
			away_passed();
		if (left > 0 && !fetch_more((uint32) Min(left, BATCH), out->n > before) && n < want)
			break;
		CHECK_FOR_INTERRUPTS();
	}
	away_forget();
	call_free(&call);
	strm_dead_names(gt, out->dead, out->ndead);
	out->most = call.most < spec->given + spec->count ? call.most : PG_INT64_MAX;
	/* the consumer asked all the same */
	if (!looked && out->n == before)
		(void) look(gt, spec, NULL, &seen);
	/* a consumer that is given something is made by that */
	if (!seen.known && out->n == before && !spec->waits && !gt->t.late)
		(void) strm_consumer_create(gt, spec->consumer, spec->consumer_len);
}
