/*
 * turn.c
 *	  Whose turn it is: may this entry be given by this read?
 *
 * Three things can stand against that, each by the group's policy:
 *	1. It has failed before, and too many others are given with it.
 *	2. It waits after a failure, or is dead (aside.c).
 *	3. Another entry of its key is out (store/lanes.c).
 *
 * Locking: all under the stream's lock, as the rest of a read.
 */
#include "postgres.h"

#include "command/suspects.h"
#include "shelf/away.h"
#include "store/lanes.h"
#include "store/revive.h"
#include "view/walk.h"

/* --- with how many others --- */

/* Most entries that count for this: `count => 0` asks for all. */
#define ALONG_MAX	1000

/* A worker runs such entries side by side however it reads them, and reports each one's outcome. */
static bool
fail_apart(const Collect *c)
{
	return c->spec->suspects != NULL && !c->spec->suspects->auto_ack;
}

/*
 * After each failure an entry comes with half as many others.  So what fails is soon alone, and a
 * conflict costs few transactions more.  The last attempt is always made with the entry alone: what
 * is put aside after it has failed itself.  False: its turn comes with another call.
 *
 * Reads of 4, and 2 fails whenever it is read:
 *	  1 2 3 4		1 2		1		2		3 4 5 6
 */
bool
goes_along(Collect *c, uint64 before, uint64 failures)
{
	int64		before_it = c->spec->given + c->call->given;
	int64		given = before_it + chosen(c);
	int64		most = Min(c->spec->given + c->spec->count, ALONG_MAX) >> Min(failures, 10);

	if (before + 1 >= c->tries && !fail_apart(c))
		most = 1;
	else if (failures == 0)
		return true;
	most = Max(most, 1);
	c->call->most = Min(c->call->most, Max(given, most));
	c->want = (uint32) Min((int64) c->want, c->call->most - before_it);
	return given < most;
}

/*
 * Timed-out entries go first, and a failing one ends up alone in its batch.  If its consumer takes
 * longer than the timeout to come back, and no max_deliveries parks it, it would be all that the
 * group ever delivers.  So the next read starts after it, and returns to it only if there is
 * nothing else.
 */
static bool
rotates(const Collect *c)
{
	return c->registers && c->spec->claim < 0 && c->idle != PG_UINT64_MAX &&
		c->tries == PG_UINT64_MAX;
}

void
skip_isolated(Collect *c)
{
	Call	   *call = c->call;

	if (call->rotated || !rotates(c))
		return;
	AssertLockedExclusive(c->ss);
	call->rotated = true;
	if (sid_is_zero(c->g->isolated))
		return;
	call->skips_idle = true;
	call->idle_from = call->isolated = c->g->isolated;
	call->idle_done = !sid_next(&call->idle_from);
	c->g->isolated = STREAMID_MIN;
}

void
note_isolated(Collect *c)
{
	if (rotates(c) && c->nidle == 1 && c->call->most == 1)
		c->g->isolated = c->claims[0].record.id;
}

void
return_to_isolated(Collect *c)
{
	Call	   *call = c->call;

	if (!call->skips_idle || call->given + chosen(c) > 0 || c->again || away_missing())
		return;
	call->skips_idle = call->idle_done = false;
	call->idle_from = call->timeouts_from = STREAMID_MIN;
	c->again = true;
}

/* --- what waits after a failure --- */

/* Make room for one that is dead: what waits can be written down later. */
static void
drop_waiting(AsideList *l)
{
	for (uint32 i = l->n; i-- > 0;)
		if (l->item[i].due != PENDING_NEVER)
		{
			memmove(&l->item[i], &l->item[i + 1], (l->n - i - 1) * sizeof(Aside));
			l->n--;
			return;
		}
}

/* Does it wait after a failure, or is it dead?  Then remember it, to be written down.
 * r: its record; NULL: it is to be delivered, in a run after `after`. */
bool
put_aside(Collect *c, StreamId id, const Flight *f, uint64 count, const SeenRecord *r, StreamId after,
		  bool counted)
{
	bool		dead = count >= c->tries &&
		!(c->spec->suspects != NULL && suspects_pardon(c, f, count, r));

	if (!dead && f->due <= c->now)
		return c->spec->suspects != NULL && suspects_withhold(c, id, f, count, r);
	/* what we have in flight is not free to be put aside */
	if (f->part != 0)
		return true;
	c->exhausted += dead;
	if (dead && c->aside.n == c->aside.cap)
		drop_waiting(&c->aside);
	if (c->aside.n < c->aside.cap && c->spec->suspects != NULL)
		suspects_note(c, id, f, r);
	if (c->aside.n < c->aside.cap)
		c->aside.item[c->aside.n++] = (Aside) {
			.id = id, .count = count, .due = dead ? PENDING_NEVER : f->due, .after = after,
			.recorded = r != NULL, .taken = counted,
			.number = r != NULL ? r->number : 0, .own = r != NULL ? r->own : -1
		};
	return true;
}

bool
stops_for_redrive(Collect *c, StreamId id)
{
	if (!c->spec->noack || !TransactionIdIsValid(strm_reviver(c->ss, id, c->part)))
		return false;
	c->want = chosen(c);
	return true;
}

/* --- order by key --- */

void
block_lane(Collect *c, int lane)
{
	if (c->lanes && lane >= 0)
		laneset_add(&c->blocked, lane);
}

/* Must the entry wait for another of its key?  Then all behind it must, too, but for what is out
 * already: others wait for that.  fresh: it is certainly not out. */
bool
lane_taken(Collect *c, int lane, StreamId id, bool fresh)
{
	bool		passed;

	if (!c->lanes || lane < 0 || !keeps_key_order(c))
		return false;
	passed = laneset_has(&c->blocked, lane);
	if (!passed && lane == c->free_lane)
		return false;
	if (!(passed && fresh) && !strm_lane_busy(c->g, c->base, (uint32) lane, id, passed))
		return false;
	block_lane(c, lane);
	c->behind++;
	return true;
}

static bool
add_hold(Collect *c, int lane, StreamId id)
{
	if (lane < 0 && (c->order_key.uses & KEY_FAIR))
		lane = KEYLESS_LANE;
	if (c->lanes && c->registers && lane >= 0 && !(c->order_key.uses & KEY_PRIORITY))
		c->full = c->full || !strm_lane_hold(c->g, (uint32) lane, id);
	return !c->full;
}

bool
hold_lane(Collect *c, int lane, StreamId id)
{
	c->free_lane = -1;
	if (c->registers && (c->order_key.uses & KEY_FAIR))
		lane_load_add(c, queue_of(lane), id);
	if (!c->lanes || !c->registers || c->base == NULL || lane < 0 || !keeps_key_order(c))
		return add_hold(c, lane, id);
	c->full = c->full || !strm_lane_take(c->g, c->base, (uint32) lane, id);
	return !c->full;
}

void
count_key_use(const Collect *c)
{
	KeyStats   *stats = &c->g->key_stats;

	AssertLockedExclusive(c->ss);
	stats->examined += c->examined;
	if (!c->registers)
		return;
	stats->with_key += c->nfresh - c->keyless;
	stats->without_key += c->keyless;
}

/* The lane of an entry, as p sees it; -1: it has none, or is gone, or its row is missing. */
int
lane_of(Collect *c, Pend *p, StreamId id)
{
	StreamId	found;
	LiveWalk	w;

	live_walk(&w, c->ss, p, id);
	w.order_key = &c->order_key;
	return live_next(&w, &found) && sid_cmp(found, id) == 0 ? w.lane : -1;
}

/* Note the lane of an entry that is out.  We may have deleted it: that can be rolled back. */
static bool
learn_lane(Collect *c, StreamId id)
{
	int			lane = lane_of(c, NULL, id);

	if (lane < 0 && !away_missing())
		lane = lane_of(c, c->p, id);
	if (lane < 0 && !live_has(c->ss, c->p, id))
		return !away_missing();
	return !away_missing() && add_hold(c, lane, id);
}

/*
 * After a start, or a change of the key, which may be ours and be rolled back: find out which
 * lanes are taken.  As long as that is not known a look takes them for free.  False: a row is
 * missing, or memory.
 */
bool
know_lanes(Collect *c)
{
	const PendingFilter out = {
		.owned = true, .owned_upto = PG_UINT64_MAX,
		.released = keeps_key_order(c), .released_upto = PENDING_NEVER - 1
	};
	bool		holds = !(c->order_key.uses & KEY_PRIORITY);
	const OrderKey *key = &c->order_key;
	PendingWalk w;
	PendingRecord r;
	StreamId	id = STREAMID_MIN;

	c->lanes = c->g != NULL && order_key_equal(&c->g->lanes_key, key);
	if (c->lanes || !c->registers)
		return true;
	c->lanes = true;
	strm_lanes_forget(c->g);
	if (holds && c->base != NULL)
	{
		pending_walk(&w, &StrmArena, &c->base->pending, &out, STREAMID_MIN);
		while (pending_walk_next(&w, &r))
			if (!learn_lane(c, r.id))
				return false;
	}
	for (bool more = holds; more && strm_flight_next(c->g, id, &id); more = sid_next(&id))
		if (!learn_lane(c, id))
			return false;
	c->g->lanes_key = *key;
	return true;
}
