/*
 * key_load.c
 *	  How many entries of each key are active, for fair_key and max_active_per_key.
 *
 * A lane's load is counted from its holds (store/lanes.c) when a batch first asks for it, and then
 * kept up to date until the lock is released.  Nothing is carried from one batch to the next, so
 * no slot can leak.
 */
#include "postgres.h"

#include "command/collect.h"
#include "store/backlog.h"
#include "store/lanes.h"
#include "store/released.h"

/* Expired holds that a fair group may keep beyond those that its active entries account for. */
#define SPARE_HOLDS		256

typedef struct LaneLoad
{
	uint64		batch;			/* for which it was counted */
	uint32		active;
	bool		exact;			/* else there are at least that many */
} LaneLoad;

static uint64 current_batch;
static LaneLoad loads[KEYLESS_LANE + 1];

/* An upper bound of the group's active entries. */
static uint64
most_active(const Collect *c)
{
	return c->g->nflight + (c->base != NULL ? c->base->pending.n - c->base->pending.released : 0);
}

static void
tidy_holds(Collect *c)
{
	uint64		needed = released_count(c->base);

	if (c->order_key.uses & KEY_FAIR)
		needed += 2 * most_active(c) + c->g->nfailed;
	if (!keeps_key_order(c) && most_active(c) == 0)
	{
		rax_clear(&StrmArena, &c->g->lanes, NULL, NULL);
		c->g->holds_deleted = false;
	}
	else if (c->g->lanes.nkeys > needed + (keeps_key_order(c) ? 2 * LANES : SPARE_HOLDS))
		strm_lanes_tidy(c->g, c->base);
}

static bool
may_hold_back_keys(const Collect *c, const PolicyOptions *options)
{
	return keeps_key_order(c) || options->max_active_per_key != 0 ||
		((c->order_key.uses & KEY_FAIR) && strm_breaker_tripped(c->g, c->base));
}

bool
begin_keys(Collect *c, const PolicyOptions *options)
{
	c->order_key = policy_key(options);
	c->per_key = 0;
	c->lanes = false;

	/* A probe only asks whether there is any entry, which neither turns nor priorities change. */
	if (!c->registers && !may_hold_back_keys(c, options))
		return true;
	if (!know_lanes(c))
		return false;
	if (!c->lanes)
		return true;
	if (c->order_key.uses & KEY_FAIR)
		c->per_key = options->max_active_per_key;
	if (c->registers)
		tidy_holds(c);
	c->none_active = most_active(c) == 0;
	current_batch++;
	return true;
}

uint32
lane_load(Collect *c, uint32 lane, uint32 most)
{
	LaneLoad   *load = &loads[lane];

	AssertLocked(c->ss);
	if (load->batch != current_batch && c->none_active)
		return 0;
	if (load->batch != current_batch || (!load->exact && load->active < most))
	{
		load->batch = current_batch;
		load->active = strm_lane_load(c->g, c->base, lane, most, c->exclusive);
		load->exact = load->active < most;
	}
	return Min(load->active, most);
}

void
lane_load_add(Collect *c, uint32 lane, StreamId id)
{
	LaneLoad   *load = &loads[lane];

	if (load->batch == current_batch)
		load->active += c->none_active || !strm_lane_is_active(c->g, c->base, id);
	else if (c->none_active)
		*load = (LaneLoad) {current_batch, 1, true};
}

bool
lane_is_full(Collect *c, int lane)
{
	return c->per_key != 0 &&
		lane_load(c, queue_of(lane), c->per_key) == c->per_key;
}
