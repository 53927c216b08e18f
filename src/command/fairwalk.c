/*
 * fairwalk.c
 *	  Choosing entries by turns (fair_key) or by priority (priority_key).
 *
 * The whole backlog is indexed first (keywalk.c).  Each lane of the index is a queue.  The released
 * records that are due form one more, the retries, and so do those that have timed out.  With A
 * active entries and K queues:
 *
 *	1. The queues take turns by number, from after the one served last.  A turn starts the oldest
 *	   entry.
 *	2. A lane misses its turn if it has more than A / K active entries, or max_active_per_key.
 *	3. The retries' turn starts the oldest record whose lane would not miss its turn, and has had no
 *	   retry since the others had theirs.  So does the timeouts' turn, but they keep their slots.
 *	4. If a whole round starts nothing, the lane with the fewest active entries goes, unless it is
 *	   at max_active_per_key.
 *	5. A lane that cannot join the batch (quarantine.c) keeps its turn for the next read.
 *
 * With priorities every turn goes to the lowest lane, and the retries come just before priority 0.
 * With order_key as well, a lane has one entry out, so rule 2 is moot, and retries go first: a
 * redriven entry must not be overtaken by its key's new ones.
 *
 * Entries are chosen in the order of their turns, so a batch that ends early has the right ones.
 * Without memory for the index or for more gaps, a read goes by id, and the share says so.
 */
#include "postgres.h"

#include "command/choose.h"
#include "store/allowance.h"
#include "store/key_health.h"
#include "store/released.h"

#define RETRIES			(KEYLESS_LANE + 1)
#define TIMEOUTS		(KEYLESS_LANE + 2)
#define ANY_LOAD		PG_UINT32_MAX

/* Counting a lane's load costs a lookup for each entry.  Above this share, all turns count. */
#define SHARE_MAX		1024

/* The retries of one key can hide those of another by this many records. */
#define LOOK_AHEAD		1000

/* A bookmark is renewed often enough that each use pays for this many skipped entries. */
#define SKIPS_PER_USE	16

StaticAssertDecl(TIMEOUTS < 8 * sizeof(LaneSet), "a LaneSet has room for all queues");

/* A batch's position in a lane. */
typedef struct Queue
{
	KeyCursor	at;
	KeyItem		item;			/* at the cursor, */
	bool		has;			/* if that is undelivered and not in flight */
	bool		all_taken;		/* everything before the cursor is being delivered */
	uint32		skipped;
	uint32		rolled_back;	/* of those before the cursor; counted only in an outage */
} Queue;

/* A free record that has not had its turn. */
typedef struct Retry
{
	SeenRecord	r;
	int			lane;			/* -1: it has no key */
} Retry;

/* The queue RETRIES or TIMEOUTS. */
typedef struct RetryQueue
{
	uint32		number;
	Released   *next;
	Retry	   *kept;			/* by id */
	uint32		nkept;
	uint32		looked_ahead;	/* records examined beyond the first that was kept */
} RetryQueue;

typedef struct FairWalk
{
	Collect    *c;
	KeyIndex   *index;
	LaneSet		open;			/* queues that may have more to deliver */
	LaneSet		begun;			/* lanes whose Queue is valid */
	RetryQueue	retries;
	RetryQueue	timeouts;
	bool		counted;		/* `active` is known */
	int64		active;			/* the group's, less those chosen in this batch */
	int			first_missed;	/* since the last entry was started; -1: none has */
	int			least;			/* of the queues that missed their turn, the one with the */
	uint32		least_load;		/* fewest active entries */
	KeyWalk		keys;
} FairWalk;

/* These are too large for the stack, and nothing may be allocated under the lock. */
static Queue queues[KEYLESS_LANE + 1];
static Retry kept_retries[LOOK_AHEAD];
static Retry kept_timeouts[LOOK_AHEAD];

static bool
goes_on(FairWalk *w)
{
	return wants_more(w->c) && keywalk_goes_on(&w->keys);
}

static uint32
count_lanes(const FairWalk *w)
{
	return w->index->norder + laneset_has(&w->index->active, KEYLESS_LANE);
}

/* Rule 5. */
static bool
joins_batch(FairWalk *w, uint32 lane)
{
	if (may_join_batch(w->c, lane))
		return true;
	w->c->call->owes_turn = true;
	return false;
}

static bool
is_fifo(const FairWalk *w, uint32 lane)
{
	return keeps_key_order(w->c) && lane != KEYLESS_LANE;
}

/* --- lanes --- */

/* Step over the item.  taken: it is being delivered, so later reads need not look at it. */
static void
pass_item(FairWalk *w, Queue *q, bool taken)
{
	keyindex_skip(&StrmArena, &q->at);
	q->has = false;
	q->all_taken = q->all_taken && taken;
	if (q->all_taken)
		keyindex_bookmark(&StrmArena, w->index, &q->at, ++q->skipped / SKIPS_PER_USE);
}

/* Take one step towards the lane's next entry.  False: there is none. */
static bool
advance(FairWalk *w, Queue *q, uint32 lane)
{
	Collect    *c = w->c;
	Flight		f;
	bool		in_flight;

	if (!keyindex_peek(&StrmArena, w->index, &q->at, &q->item))
	{
		const KeyLane *l = keyindex_lane(&StrmArena, w->index, lane);

		if (l == NULL || !l->partial || sid_cmp(l->resume, w->keys.bound) >= 0)
			return false;
		keywalk_refill(&w->keys, lane);
		return true;
	}
	if (sid_cmp(q->item.id, w->keys.bound) > 0)
		return false;
	in_flight = strm_flight_get(c->g, q->item.id, &f) && being_delivered(c, q->item.id, &f);
	if (in_flight && f.taken)
		pass_item(w, q, true);
	else if (!group_owes(&StrmArena, c->base, q->item.id))
		keywalk_discard(&w->keys, &q->at);
	else if (in_flight)
		pass_item(w, q, false);
	else
		q->has = true;
	return true;
}

static bool
was_rolled_back(const FairWalk *w, const Queue *q)
{
	Flight		f;

	return strm_flight_get(w->c->g, q->item.id, &f) && f.attempts > 0;
}

/* Does the open circuit breaker keep the lane's next entry from starting? */
static bool
is_held_back(FairWalk *w, const Queue *q, uint32 lane)
{
	return w->c->outage == OUTAGE_OPEN && q->has && !was_rolled_back(w, q) &&
		!lane_has_trial(w->c, lane, q->rolled_back, Max(count_lanes(w), 1));
}

/* Find the lane's next entry, or close the lane. */
static bool
has_entry(FairWalk *w, uint32 lane)
{
	Queue	   *q = &queues[lane];
	bool		open = true;

	if (!laneset_has(&w->open, lane))
		return false;
	if (!laneset_has(&w->begun, lane))
	{
		laneset_add(&w->begun, lane);
		*q = (Queue) {.at = keyindex_resume(&StrmArena, w->index, lane), .all_taken = true};
		open = !lane_is_full(w->c, (int) lane);
	}
	if (open && is_fifo(w, lane))
		open = q->has = keywalk_lane_first(&w->keys, lane, &q->item);
	while (open && !q->has && goes_on(w))
		open = advance(w, q, lane);
	if (open && !lane_is_full(w->c, (int) lane) && !is_held_back(w, q, lane))
		return q->has;
	laneset_remove(&w->open, lane);
	return false;
}

/* Try the entry that has_entry has found.  True: it is in the batch. */
static bool
start_entry(FairWalk *w, uint32 lane)
{
	Collect    *c = w->c;
	Queue	   *q = &queues[lane];
	uint32		before = c->nfresh;
	bool		removed = c->p != NULL && pend_is_gone(c->p, q->item.id);

	q->has = false;
	if (is_fifo(w, lane))
	{
		/* Only the walk by id can get past an entry that this transaction has deleted. */
		laneset_remove(&w->open, lane);
		if (removed)
			c->again = c->call->by_id = true;
		return !removed && choose_item(c, &q->item, (int) lane) && c->nfresh > before;
	}
	c->examined++;
	if (!removed && !keywalk_is_live(&w->keys, q->item.id))
	{
		if (!away_missing())
			keywalk_discard(&w->keys, &q->at);
		return false;
	}
	if (removed || choose_item(c, &q->item, lane == KEYLESS_LANE ? -1 : (int) lane))
		pass_item(w, q, c->nfresh > before && c->registers && !c->fresh[before].was_ours);
	return c->nfresh > before;
}

/* --- shares --- */

static bool
has_records(const RetryQueue *q)
{
	return q->nkept > 0 || q->next->has;
}

/* The most active entries with which a lane keeps its turn. */
static uint32
fair_share(FairWalk *w)
{
	Collect    *c = w->c;
	uint32		nqueues = count_lanes(w) + has_records(&w->retries) + has_records(&w->timeouts);
	uint64		share;

	if (nqueues <= 1 || !c->registers || keeps_key_order(c))
		return ANY_LOAD;
	if (!w->counted)
	{
		Limited		limited = {c->ss, c->base, c->g};

		w->active = (int64) strm_active_count(&limited) - chosen(c);
		w->counted = true;
	}
	share = (uint64) (w->active + chosen(c)) / nqueues;
	return share < SHARE_MAX ? (uint32) share : ANY_LOAD;
}

/* Is the lane within its share?  If not, the queue is noted for rule 4. */
static bool
within_share(FairWalk *w, uint32 queue, uint32 lane, uint32 share)
{
	uint32		load = share != ANY_LOAD ? lane_load(w->c, lane, SHARE_MAX) : 0;

	if (load <= share)
		return true;
	if (w->least < 0 || load < w->least_load)
	{
		w->least = (int) queue;
		w->least_load = load;
	}
	return false;
}

/* --- retries and timeouts --- */

/* May a record of this lane start in this batch? */
static bool
may_retry(FairWalk *w, const RetryQueue *q, int lane)
{
	return (q->number == TIMEOUTS || !lane_is_full(w->c, lane)) && joins_batch(w, queue_of(lane));
}

/* Could the batch take another record of this lane, after those that are kept? */
static bool
retry_fits(FairWalk *w, const RetryQueue *q, int lane)
{
	uint32		kept = 0;

	for (uint32 i = 0; i < q->nkept; i++)
		kept += q->kept[i].lane == lane;
	return kept < w->c->want - chosen(w->c) && may_retry(w, q, lane);
}

/* Within its lane, a read starts behind an entry that has timed out alone (turn.c). */
static bool
was_isolated(Collect *c, const Retry *retry)
{
	return c->call->skips_idle && sid_cmp(retry->r.id, c->call->isolated) <= 0 &&
		lane_of(c, c->p, c->call->isolated) == retry->lane;
}

/* The search for a first record is unlimited, unless the batch will end short anyway. */
static bool
may_look_further(FairWalk *w, RetryQueue *q)
{
	return q->nkept < LOOK_AHEAD &&
		((q->nkept == 0 && !w->c->call->owes_turn) || q->looked_ahead++ < LOOK_AHEAD);
}

/*
 * Keep the next free record whose lane has room.  False: there is none, or the batch has looked far
 * enough ahead.
 */
static bool
find_retry(FairWalk *w, RetryQueue *q)
{
	Collect    *c = w->c;
	Released   *next = q->next;
	StreamId   *resume = q->number == RETRIES ? &c->call->released_from : &c->call->timeouts_from;

	while (next->has && wants_more(c) && may_look_further(w, q))
	{
		Retry		retry = {next->r, -1};
		RecordCheck check;

		/* The next batch of the call goes on from here, unless a record was left behind. */
		if (q->looked_ahead == 0)
			*resume = retry.r.id;
		check = check_record(c, &retry.r);
		if (check == RECORD_FREE && (c->order_key.uses & KEY_FAIR))
			retry.lane = lane_of(c, c->p, retry.r.id);
		if (check == RECORD_ENDS_BATCH || away_missing())
			return false;
		c->examined++;
		if (check == RECORD_PASSED || (q->number == TIMEOUTS && was_isolated(c, &retry)))
			next_released(c, next);
		else if (!retry_fits(w, q, retry.lane))
			skip_released(c, next, queue_of(retry.lane));
		else
		{
			q->kept[q->nkept++] = retry;
			next_released(c, next);
			return true;
		}
	}
	return false;
}

/* Remove the oldest record that may start, and whose lane is not in `served`, which may be NULL. */
static bool
pick_retry(FairWalk *w, RetryQueue *q, uint32 share, const LaneSet *served, Retry *retry)
{
	uint32		i = 0;

	while (i < q->nkept || find_retry(w, q))
	{
		uint32		lane = queue_of(q->kept[i].lane);
		bool		may_start = may_retry(w, q, q->kept[i].lane);
		bool		had_turn = served != NULL && laneset_has(served, lane);

		if (may_start && (had_turn || !within_share(w, q->number, lane, share)))
		{
			i++;
			continue;
		}
		*retry = q->kept[i];
		memmove(&q->kept[i], &q->kept[i + 1], (--q->nkept - i) * sizeof(Retry));
		if (may_start)
			return true;
	}
	return false;
}

/* The lanes that have had their turn in the queue's current round.  NULL: it goes by id. */
static LaneSet *
round_of(FairWalk *w, const RetryQueue *q)
{
	Collect    *c = w->c;
	KeyHealth  *health;

	if (!c->registers || !(c->order_key.uses & KEY_FAIR) || (health = key_health_get(c->g)) == NULL)
		return NULL;
	return q->number == RETRIES ? &health->retried : &health->taken_over;
}

/* The turn of the retries or timeouts.  True: a record was started. */
static bool
serve_retries(FairWalk *w, RetryQueue *q, uint32 share)
{
	LaneSet    *served = round_of(w, q);
	Retry		retry;
	bool		found = pick_retry(w, q, share, served, &retry);

	if (!found && served != NULL && wants_more(w->c) && pick_retry(w, q, share, NULL, &retry))
	{
		found = true;
		memset(served, 0, sizeof(*served));
	}
	if (!found && q->nkept == 0)
		laneset_remove(&w->open, q->number);
	if (!found || !take_record(w->c, &retry.r, retry.lane))
		return false;
	if (served != NULL)
		laneset_add(served, queue_of(retry.lane));
	if (q->number == TIMEOUTS && chosen(w->c) == 1)
		w->c->nidle = 1;
	return true;
}

/* --- turns --- */

/* A lane's turn.  True: an entry was started. */
static bool
serve_lane(FairWalk *w, uint32 lane, uint32 share)
{
	Collect    *c = w->c;

	if (!joins_batch(w, lane))
		laneset_remove(&w->open, lane);
	while (goes_on(w) && has_entry(w, lane) && within_share(w, lane, lane, share))
	{
		bool		in_outage = c->outage == OUTAGE_OPEN;
		bool		is_trial = in_outage && !was_rolled_back(w, &queues[lane]);

		queues[lane].rolled_back += in_outage && !is_trial;
		if (!start_entry(w, lane))
			continue;
		if (is_trial && c->registers)
			note_lane_trial(c, lane);
		return true;
	}
	return false;
}

static bool
serve_queue(FairWalk *w, int queue, uint32 share)
{
	if (queue == TIMEOUTS)
		return serve_retries(w, &w->timeouts, ANY_LOAD);
	if (queue == RETRIES)
		return serve_retries(w, &w->retries, share);
	return serve_lane(w, (uint32) queue, share);
}

static int
next_open(const FairWalk *w, int after)
{
	int			queue = laneset_next(&w->open, (uint32) (after + 1));

	return queue >= 0 ? queue : laneset_next(&w->open, 0);
}

static void
take_turns(FairWalk *w, int queue)
{
	while (goes_on(w) && (queue = next_open(w, queue)) >= 0)
	{
		uint32		share = fair_share(w);

		if (queue == w->first_missed)
		{
			queue = w->least;
			share = w->least_load;
			w->first_missed = w->least = -1;
		}
		if (serve_queue(w, queue, share))
		{
			w->first_missed = w->least = -1;
			if (w->c->registers && !w->c->call->owes_turn)
				w->c->g->served_last = (uint16) queue;
		}
		else if (w->first_missed < 0 && laneset_has(&w->open, (uint32) queue))
			w->first_missed = queue;
	}
}

/* Entries without a priority have a lane of their own, which is merged with that of priority 0. */
static bool
keyless_is_next(FairWalk *w)
{
	return has_entry(w, KEYLESS_LANE) &&
		(!has_entry(w, PRIORITY_ZERO_LANE) ||
		 sid_cmp(queues[KEYLESS_LANE].item.id, queues[PRIORITY_ZERO_LANE].item.id) < 0);
}

static void
take_by_priority(FairWalk *w)
{
	int			lowest = 0;

	while (goes_on(w) && (lowest = laneset_next(&w->open, (uint32) lowest)) >= 0)
	{
		uint32		lane = (uint32) lowest;

		if (lane >= PRIORITY_ZERO_LANE && laneset_has(&w->open, RETRIES))
		{
			(void) serve_retries(w, &w->retries, ANY_LOAD);
			continue;
		}
		if (lane >= PRIORITY_ZERO_LANE && keyless_is_next(w))
			lane = KEYLESS_LANE;
		if (has_entry(w, lane) && goes_on(w))
			(void) start_entry(w, lane);
	}
}

/* --- the walk --- */

/*
 * Is there nothing to decide, because the call takes all that waits, or only retries wait that take
 * no turns?  any_due: some records are due.
 */
static bool
order_is_moot(const Collect *c, bool any_due)
{
	uint64		takes = c->want;
	uint64		lag;

	if (c->base->uncounted || (any_due && (c->order_key.uses & KEY_FAIR) && !keeps_key_order(c)))
		return false;
	if (!c->limited && c->per_key == 0 && c->spec->more == NULL && !keeps_key_order(c))
		takes = (uint64) (c->call->most - c->spec->given - c->call->given);
	lag = group_lag(&c->ss->stream, c->base);
	return lag == 0 ||
		(lag <= c->g->ntaken + takes - chosen(c) && c->g->nfailed == 0 && !any_quarantined(c) &&
		 c->outage != OUTAGE_OPEN && released_count(c->base) == 0 &&
		 (c->gp == NULL || !c->gp->released));
}

/* Does the read need the index, and can it have one?  May end the batch to get the lock for it. */
static bool
prepare_index(Collect *c, bool any_due)
{
	GroupShare *g = c->g;
	bool		lacks_gaps;

	if (c->call->by_id || !keywalk_applies(c))
		return false;
	lacks_gaps = backlog_lacks_gaps(g, c->base);
	if (c->exclusive)
		g->lacks_gaps = lacks_gaps;
	if (lacks_gaps)
		return false;
	c->call->tried_index = true;
	if (order_is_moot(c, any_due))
	{
		if (c->exclusive)
		{
			backlog_drop(g);
			g->lacks_index = false;
		}
		return false;
	}
	if (!c->exclusive)
		c->again = true;
	else if (g->backlog == 0 && !backlog_create(g))
		g->lacks_index = true;
	return c->exclusive && g->backlog != 0;
}

/* A probe of an order_key group begins with the lane that has been waiting the shortest. */
static int
served_last(const FairWalk *w)
{
	if (w->c->outage == PROBE_NEWEST && w->index->norder > 0)
		return w->index->order[w->index->norder - 1] - 1;
	return w->c->g->served_last;
}

/* Fill the batch, but end the call when the transaction may choose no more runs. */
static void
take_within_memory(FairWalk *w)
{
	Collect    *c = w->c;
	Call	   *call = c->call;
	uint32		room = c->registers ? scatter_room() : c->want;
	bool		cut = room < c->want - chosen(c);

	if (cut)
		c->want = chosen(c) + room;
	if (c->order_key.uses & KEY_PRIORITY)
		take_by_priority(w);
	else
		take_turns(w, served_last(w));
	sort_batch(c);
	if (!c->registers)
		return;
	if (chosen(c) == 1)
		note_isolated(c);

	/* What is left would be chosen by id, whatever its lane. */
	if (call->nlanes > 0 && (call->owes_turn || is_quarantined(c, call->first_lane)) &&
		wants_more(c))
		end_call(c);
	call->scattered = true;
	scatter_note(c->runs, c->nruns);
	call->lacks_room = room == 0;
	if (cut && scatter_room() == 0)
		end_call(c);
	else if (cut && chosen(c) == c->want)
		c->again = true;
}

bool
choose_in_turns(Collect *c, Released *released)
{
	FairWalk	w;
	Released	timed_out;

	timed_out.has = false;
	if (c->idle_in_turns)
		first_timed_out(c, &timed_out);
	if (!prepare_index(c, released->has || timed_out.has))
		return false;
	if (keeps_key_order(c) && !choose_released(c, released, STREAMID_MAX))
		return true;
	memset(&w, 0, offsetof(FairWalk, keys));
	if (!keywalk_begin(&w.keys, c))
		return false;
	w.c = c;
	w.index = &w.keys.backlog->index;
	w.retries = (RetryQueue) {RETRIES, released, kept_retries};
	w.timeouts = (RetryQueue) {TIMEOUTS, &timed_out, kept_timeouts};
	w.first_missed = w.least = -1;
	if (keywalk_cover(&w.keys))
	{
		w.open = w.index->active;
		if (released->has)
			laneset_add(&w.open, RETRIES);
		if (timed_out.has)
			laneset_add(&w.open, TIMEOUTS);
		take_within_memory(&w);
		if (w.keys.done && wants_more(c))
			c->again = c->call->by_id = c->g->lacks_index = true;
		w.keys.covered = w.keys.bound;
		if (c->outage != OUTAGE_OPEN)
			c->covered = w.keys.bound;
		if (c->hints)
			close_empty_gaps(c, &w.keys);
	}
	keywalk_end(&w.keys);
	return true;
}
