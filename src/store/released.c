/*
 * released.c
 *	  The index of a group's released entries by lane.
 */
#include "postgres.h"

#include "store/lanes.h"
#include "store/memory.h"
#include "store/released.h"

#define UNSORTED		(KEYLESS_LANE + 1)	/* never closed */
#define RELEASED_MIN	16

/* An id takes up to 128 bytes: allow a group an eighth of the memory. */
#define MEMORY_PER_ID	1024

static bool
add_id(GroupShare *g, uint32 lane, StreamId id)
{
	uint8		key[LANE_KEY_BYTES];

	lane_key(lane, id, key);
	if (rax_insert(&StrmArena, &g->released, key, sizeof(key), 1, NULL, ARENA_NORMAL) != ENG_NOMEM)
		return true;
	released_drop(g);
	return false;
}

static bool
is_released(const StreamGroup *group, StreamId id)
{
	PendingRecord r;

	return pending_get(&StrmArena, &group->pending, id, &r) &&
		r.consumer == 0 && r.time != PENDING_NEVER;
}

bool
released_worth_indexing(const StreamGroup *group)
{
	uint64		n = released_count(group);

	return n >= RELEASED_MIN && n <= strm_memory_size() / MEMORY_PER_ID;
}

bool
released_index(GroupShare *g, const StreamGroup *group)
{
	const PendingFilter filter = {.released = true, .released_upto = PENDING_NEVER - 1};
	PendingWalk w;
	PendingRecord r;

	if (g->released.nkeys > 0)
		return true;
	pending_walk(&w, &StrmArena, &group->pending, &filter, STREAMID_MIN);
	while (pending_walk_next(&w, &r))
		if (!add_id(g, UNSORTED, r.id))
			return false;
	return true;
}

void
released_drop(GroupShare *g)
{
	rax_clear(&StrmArena, &g->released, NULL, NULL);
	g->released_steps = 0;
}

void
released_set_lane(GroupShare *g, StreamId id, uint32 lane)
{
	uint8		key[LANE_KEY_BYTES];

	lane_key(UNSORTED, id, key);
	if (rax_remove(&StrmArena, &g->released, key, sizeof(key), NULL))
		(void) add_id(g, lane, id);
}

StreamId
released_next(GroupShare *g, const StreamGroup *group, const LaneSet *closed, StreamId after)
{
	uint8		key[LANE_KEY_BYTES];
	StreamId	next = STREAMID_MAX;

	g->released_steps = 0;
	lane_key(0, after, key);
	while (rax_seek(&StrmArena, &g->released, RAX_GT, key, sizeof(key), key, NULL, NULL))
	{
		uint32		lane = (uint32) key[0] << 8 | key[1];
		StreamId	id = sid_from_key(key + 2);

		if (laneset_has(closed, lane) || sid_cmp(id, next) >= 0)
			lane_key(lane + 1, after, key);
		else if (!is_released(group, id))
		{
			(void) rax_remove(&StrmArena, &g->released, key, sizeof(key), NULL);
			continue;
		}
		else if (sid_cmp(id, after) <= 0)
			lane_key(lane, after, key);
		else
		{
			next = id;
			lane_key(lane + 1, after, key);
		}
		g->released_steps++;
	}
	return next;
}

void
released_applied(GroupShare *g, const StreamGroup *group, const Gop *op)
{
	if (op->kind == GOP_SET && op->time == PENDING_FIRST && op->nrecords > 0)
	{
		range_include(&g->hastened, gop_record(op, 0).id);
		range_include(&g->hastened, gop_record(op, op->nrecords - 1).id);
	}
	if (g->released.nkeys == 0)
		return;

	/* Deleting a consumer can release entries without naming them. */
	if (op->kind == GOP_CREATE || op->kind == GOP_DESTROY || op->kind == GOP_SETID ||
		op->kind == GOP_DELCONSUMER || !released_worth_indexing(group) ||
		g->released.nkeys > 2 * released_count(group))
	{
		released_drop(g);
		return;
	}
	for (uint32 i = 0; i < op->nrecords; i++)
	{
		StreamId	id = gop_record(op, i).id;

		if (is_released(group, id) && !add_id(g, UNSORTED, id))
			return;
	}
}
