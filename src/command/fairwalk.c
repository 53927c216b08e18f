/*
 * fairwalk.c
 *	  Choosing entries by turns (fair_key) or by priority (priority_key).
 *
 * The whole backlog is indexed first (keywalk.c).  Each lane of the index is a queue, and the
 * released records that are due form one more, the retries.  With A active entries and K queues:
 *
 *	1. The queues take turns by number, from after the one served last.  A turn starts the oldest
 *	   entry.
 *	2. A lane misses its turn if it has more than A / K active entries, or max_active_per_key.
 *	3. The retries' turn starts the oldest record whose lane would not miss its turn.
 *	4. If a whole round starts nothing, the lane with the fewest active entries goes, unless it is
 *	   at max_active_per_key.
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
#include "store/memory.h"
#include "store/released.h"

#define RETRIES			(KEYLESS_LANE + 1)
#define ANY_LOAD		PG_UINT32_MAX

/* Counting a lane's load costs a lookup for each entry.  Above this share, all turns count. */
#define SHARE_MAX		1024

/* The retries of one key can hide those of another by this many records. */
#define LOOK_AHEAD		1000

/* A bookmark is renewed often enough that each use pays for this many skipped entries. */
#define SKIPS_PER_USE	16

/* A commit reserves about 22 kB for each run: allow a call a quarter of the memory. */
#define MEMORY_PER_RUN	(96 * 1024)

StaticAssertDecl(RETRIES < 8 * sizeof(LaneSet), "a LaneSet has room for the retries");

/* A batch's position in a lane. */
typedef struct Queue
{
	KeyCursor	at;
	KeyItem		item;			/* at the cursor, */
	bool		has;			/* if that is undelivered and not in flight */
	bool		all_taken;		/* everything before the cursor is being delivered */
	uint32		skipped;
} Queue;

/* A free record that has not had its turn. */
typedef struct Retry
{
	SeenRecord	r;
	int			lane;			/* -1: it has no key */
} Retry;

typedef struct FairWalk
{
	Collect    *c;
	KeyIndex   *index;
	LaneSet		open;			/* queues that may have more to deliver */
	LaneSet		begun;			/* lanes whose Queue is valid */
	Released   *released;
	uint32		nretries;
	uint32		looked_ahead;	/* records examined beyond the first that was kept */
	bool		counted;		/* `active` is known */
	int64		active;			/* the group's, less those chosen in this batch */
	int			first_missed;	/* since the last entry was started; -1: none has */
	int			least;			/* of the queues that missed their turn, the one with the */
	uint32		least_load;		/* fewest active entries */
	KeyWalk		keys;
} FairWalk;

/* These are too large for the stack, and nothing may be allocated under the lock. */
static Queue queues[KEYLESS_LANE + 1];
static Retry retries[LOOK_AHEAD];

static bool
goes_on(FairWalk *w)
{
	return wants_more(w->c) && keywalk_goes_on(&w->keys);
}

static uint32
queue_of(int lane)
{
	return lane >= 0 ? (uint32) lane : KEYLESS_LANE;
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
	if (open && !lane_is_full(w->c, (int) lane))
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

/* The most active entries with which a lane keeps its turn. */
static uint32
fair_share(FairWalk *w)
{
	Collect    *c = w->c;
	uint32		nqueues = w->index->norder + laneset_has(&w->index->active, KEYLESS_LANE) +
		(w->nretries > 0 || w->released->has);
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

/* --- retries --- */

/* Could the batch take another record of this lane, after those that are kept? */
static bool
retry_fits(FairWalk *w, int lane)
{
	uint32		kept = 0;

	for (uint32 i = 0; i < w->nretries; i++)
		kept += retries[i].lane == lane;
	return kept < w->c->want - chosen(w->c) && !lane_is_full(w->c, lane);
}

/*
 * Keep the next free record whose lane has room.  False: there is none, or the batch has looked far
 * enough ahead.
 */
static bool
find_retry(FairWalk *w)
{
	Collect    *c = w->c;
	Released   *next = w->released;

	while (next->has && wants_more(c) && w->nretries < LOOK_AHEAD &&
		   (w->nretries == 0 || w->looked_ahead++ < LOOK_AHEAD))
	{
		Retry		retry = {next->r, -1};
		RecordCheck check;

		/* The next batch of the call goes on from here, unless a record was left behind. */
		if (w->looked_ahead == 0)
			c->call->released_from = retry.r.id;
		check = check_record(c, &retry.r);
		if (check == RECORD_FREE && (c->order_key.uses & KEY_FAIR))
			retry.lane = lane_of(c, c->p, retry.r.id);
		if (check == RECORD_ENDS_BATCH || away_missing())
			return false;
		c->examined++;
		if (check == RECORD_PASSED)
			next_released(c, next);
		else if (!retry_fits(w, retry.lane))
			skip_released(c, next, queue_of(retry.lane));
		else
		{
			retries[w->nretries++] = retry;
			next_released(c, next);
			return true;
		}
	}
	return false;
}

/* The retries' turn.  True: a record was started. */
static bool
serve_retries(FairWalk *w, uint32 share)
{
	uint32		i = 0;

	while (i < w->nretries || find_retry(w))
	{
		Retry		retry = retries[i];
		bool		full = lane_is_full(w->c, retry.lane);

		if (!full && !within_share(w, RETRIES, queue_of(retry.lane), share))
		{
			i++;
			continue;
		}
		memmove(&retries[i], &retries[i + 1], (--w->nretries - i) * sizeof(Retry));
		if (!full)
			return take_record(w->c, &retry.r, retry.lane);
	}
	if (w->nretries == 0)
		laneset_remove(&w->open, RETRIES);
	return false;
}

/* --- turns --- */

/* A lane's turn.  True: an entry was started. */
static bool
serve_lane(FairWalk *w, uint32 lane, uint32 share)
{
	while (goes_on(w) && has_entry(w, lane) && within_share(w, lane, lane, share))
		if (start_entry(w, lane))
			return true;
	return false;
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
		if (queue == RETRIES ? serve_retries(w, share) : serve_lane(w, (uint32) queue, share))
		{
			w->first_missed = w->least = -1;
			if (w->c->registers)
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
			(void) serve_retries(w, ANY_LOAD);
			continue;
		}
		if (lane >= PRIORITY_ZERO_LANE && keyless_is_next(w))
			lane = KEYLESS_LANE;
		if (has_entry(w, lane) && goes_on(w))
			(void) start_entry(w, lane);
	}
}

/* --- the walk --- */

/* Is there nothing to decide, because the call takes all that waits, or only retries wait? */
static bool
order_is_moot(const Collect *c)
{
	uint64		takes = c->want;
	uint64		lag;

	if (c->base->uncounted)
		return false;
	if (!c->limited && c->per_key == 0 && c->spec->more == NULL && !keeps_key_order(c))
		takes = (uint64) (c->call->most - c->spec->given - c->call->given);
	lag = group_lag(&c->ss->stream, c->base);
	return lag == 0 ||
		(lag <= c->g->ntaken + takes - chosen(c) && c->g->nfailed == 0 &&
		 released_count(c->base) == 0 && (c->gp == NULL || !c->gp->released));
}

/* Does the read need the index, and can it have one?  May end the batch to get the lock for it. */
static bool
prepare_index(Collect *c)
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
	if (order_is_moot(c))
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

/* Fill the batch, but end the call before it has more runs than its commit could reserve. */
static void
take_within_memory(FairWalk *w)
{
	Collect    *c = w->c;
	Call	   *call = c->call;
	uint32		most_runs = (uint32) Max(strm_memory_size() / MEMORY_PER_RUN, 1);
	uint32		room = most_runs - call->scattered;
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
	call->scattered += c->nruns;
	if (call->scattered == most_runs)
		call->most = c->spec->given + call->given + chosen(c);
	else if (cut && chosen(c) == c->want)
		c->again = true;
}

bool
choose_in_turns(Collect *c, Released *released)
{
	FairWalk	w;

	if (!prepare_index(c))
		return false;
	if (keeps_key_order(c) && !choose_released(c, released, STREAMID_MAX))
		return true;
	memset(&w, 0, offsetof(FairWalk, keys));
	if (!keywalk_begin(&w.keys, c))
		return false;
	w.c = c;
	w.index = &w.keys.backlog->index;
	w.released = released;
	w.first_missed = w.least = -1;
	if (keywalk_cover(&w.keys))
	{
		w.open = w.index->active;
		if (released->has)
			laneset_add(&w.open, RETRIES);
		take_within_memory(&w);
		if (w.keys.done && wants_more(c))
			c->again = c->call->by_id = c->g->lacks_index = true;
		c->covered = w.keys.covered = w.keys.bound;
		if (c->hints)
			close_empty_gaps(c, &w.keys);
	}
	keywalk_end(&w.keys);
	return true;
}
