/*
 * breaker.c
 *	  What a read delivers while the group's circuit breaker is tripped (engine/outage.c).
 *
 * While the breaker is open, only entries that have failed before are delivered.  When it lets a
 * batch of new ones probe for recovery, the oldest are the worst sample: they most likely belong
 * to the tenant whose jobs have tripped it.  So the probes take, in rotation,
 *
 *	1. the newest entries, where the jobs of other tenants arrive;
 *	2. the next ones in the group's usual order;
 *	3. those after a pseudo-random time, which favours steady traffic over a burst.
 *
 * With fair_key the turns reach every tenant anyway.  With order_key a probe must not overtake
 * entries of its key, so 1 and 3 go by turns, too (fairwalk.c).
 */
#include "postgres.h"

#include "common/hashfn.h"

#include "command/choose.h"
#include "view/walk.h"

#define NEWEST_MAX	1000

/* All batches of a call belong to one probe. */
static uint32
probe_number(const Collect *c)
{
	return c->g->probes - c->call->probe_counted;
}

void
check_outage(Collect *c)
{
	static const OutageRead rotation[] = {PROBE_NEWEST, PROBE_NEXT, PROBE_ANYWHERE};

	if (!strm_breaker_tripped(c->g, c->base))
	{
		if (c->registers)
			c->g->probes = 0;
	}
	else if (strm_breaker_open(c->g, c->base, c->now))
	{
		c->outage = OUTAGE_OPEN;
		c->covered = STREAMID_MAX;
	}
	else if (!c->registers || c->base == NULL || c->call->probed || (c->order_key.uses & KEY_FAIR))
		c->outage = PROBE_NEXT;
	else
		c->outage = rotation[probe_number(c) % lengthof(rotation)];
}

static bool
is_untried(const Collect *c, StreamId id)
{
	Flight		f;

	return overlay_undelivered(c->gp, c->base, id) && !strm_flight_get(c->g, id, &f);
}

/* The id before the newest untried entries that fill the batch, among the last NEWEST_MAX. */
static StreamId
before_newest(const Collect *c)
{
	StreamId	start = STREAMID_MIN;
	StreamId	id = c->limit;
	uint32		missing = c->want - chosen(c);

	for (int n = 0; n < NEWEST_MAX && missing > 0 && merged_last_upto(c->ss, id, &id); n++)
	{
		bool		untried = is_untried(c, id);

		(void) sid_prev(&id);
		if (untried)
		{
			start = id;
			missing--;
		}
	}
	return start;
}

/* A number in lo..hi that changes with each probe. */
static uint64
scatter(const Collect *c, uint64 lo, uint64 hi, uint64 seed)
{
	return lo < hi ? lo + hash_bytes_uint32_extended(probe_number(c), seed) % (hi - lo) : lo;
}

/* An id between the oldest undelivered entry and the newest. */
static StreamId
anywhere(const Collect *c)
{
	StreamId	lo;
	StreamId	hi;
	StreamId	at;
	StreamId	last;

	if (!group_owes_next(&StrmArena, c->base, STREAMID_MIN, &lo, &hi))
		return STREAMID_MIN;
	at = (StreamId) {scatter(c, lo.ms, c->limit.ms + 1, 1), PG_UINT64_MAX};
	if (merged_last_upto(c->ss, at, &last) && last.ms == at.ms)
		at.seq = scatter(c, at.ms == lo.ms ? lo.seq : 0, last.seq, 2);
	return at;
}

/* Choose among the undelivered entries up to this id whose delivery has been rolled back. */
static void
choose_tried(Collect *c, StreamId upto)
{
	StreamId	id = STREAMID_MIN;

	while (c->g != NULL && wants_more(c) && sid_next(&id) && strm_flight_next(c->g, id, &id) &&
		   sid_cmp(id, upto) <= 0)
	{
		KeyItem		item = {id, id};
		Flight		f;
		int			lane = -1;

		(void) strm_flight_get(c->g, id, &f);
		if (being_delivered(c, id, &f) || !overlay_undelivered(c->gp, c->base, id))
			continue;
		if (f.due <= c->now && !live_has(c->ss, c->p, id))
			continue;
		if (f.due <= c->now && c->lanes)
			lane = lane_of(c, c->p, id);
		(void) sid_prev(&item.after);
		if (away_missing() || !choose_item(c, &item, lane))
			return;
	}
}

void
choose_in_outage(Collect *c, Released *released)
{
	if (!choose_released(c, released, STREAMID_MAX))
		return;
	if (c->outage != OUTAGE_OPEN)
		c->covered = c->outage == PROBE_NEWEST ? before_newest(c) : anywhere(c);
	choose_tried(c, c->covered);
}

void
note_first_attempts(Collect *c)
{
	bool		starts = false;

	AssertLockedExclusive(c->ss);
	for (uint32 i = 0; i < c->nfresh; i++)
		if (c->fresh[i].before == 0)
		{
			c->g->newest_try = c->fresh[i].record.id;
			starts = true;
		}
	if (c->outage == OUTAGE_NONE || c->outage == OUTAGE_OPEN)
		return;
	if (starts)
	{
		c->g->probes += !c->call->probe_counted;
		c->call->probe_counted = true;
	}
	else if (c->outage != PROBE_NEXT && wants_more(c))
		c->again = c->call->probed = true;	/* it found nothing there: go on as usual */
}
