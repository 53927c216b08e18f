/*
 * lanes.c
 *	  Order by key in a group: which lanes are taken.
 *
 *		key		a  b  a  c	  b		one entry of each is out; the others wait behind it
 *		id		1  2  3  4	  5		out: 1 2 4
 *
 * An entry that is chosen holds its lane.  Nobody takes that back: a hold counts as long as
 * the entry is out, which is looked up.  So no path by which entries end can forget it.
 * Holds that do not count any more are dropped now and then.
 *
 * After a start nothing is known.  The first read finds out, from the few entries that are
 * out (know_lanes in command/turn.c).
 *
 * Locking: the stream's, as for all of part.h.
 */
#include "postgres.h"

#include "store/backlog.h"
#include "store/lanes.h"

#define KEY_BYTES	18			/* lane, most significant byte first, and id */

static void
to_key(uint32 lane, StreamId id, uint8 *key)
{
	key[0] = (uint8) (lane >> 8);
	key[1] = (uint8) lane;
	sid_to_key(id, key + 2);
}

bool
strm_lane_hold(GroupShare *g, uint32 lane, StreamId id)
{
	uint8		key[KEY_BYTES];

	if (g->backlog != 0)
		laneset_remove(&STRM_PTR(Backlog, g->backlog)->asleep, lane);
	to_key(lane, id, key);
	return rax_insert(&StrmArena, &g->lanes, key, KEY_BYTES, 1, NULL, ARENA_SHRINK) != ENG_NOMEM;
}

/* How an entry stands; of two of a lane the one that comes first here goes first. */
typedef enum Standing
{
	AT_WORK,
	WAITS,						/* after a failure, or given back */
	NOT_OUT
} Standing;

/* asks: the entry is the reader's to take.  Then being in flight says only that its transaction has
 * changed the record. */
static Standing
standing(const GroupShare *g, const StreamGroup *group, StreamId id, bool asks)
{
	PendingRecord r;
	Flight		f = {0};
	bool		known = strm_flight_get(g, id, &f);

	if (f.part != 0 && !asks)
		return AT_WORK;
	if (group == NULL || !pending_get(&StrmArena, &group->pending, id, &r))
		return known ? WAITS : NOT_OUT;
	return r.consumer != 0 ? AT_WORK : r.time != PENDING_NEVER || f.part != 0 ? WAITS : NOT_OUT;
}

/*
 * Of all that are out one is first, and that one never waits for another.  So a lane cannot come
 * to a stop, however many were out when the key was set or an entry was brought back.
 */
bool
strm_lane_busy(const GroupShare *g, const StreamGroup *group, uint32 lane, StreamId id, bool passed)
{
	uint8		key[KEY_BYTES];
	Standing	own;

	if (g->lanes.nkeys == 0)
		return passed;
	own = standing(g, group, id, true);
	if (passed && own == NOT_OUT)
		return true;
	to_key(lane, STREAMID_MIN, key);
	for (RaxSeek op = RAX_GE;
		 rax_seek(&StrmArena, &g->lanes, op, key, KEY_BYTES, key, NULL, NULL) && (key[0] << 8 | key[1]) == (int) lane;
		 op = RAX_GT)
	{
		StreamId	other = sid_from_key(key + 2);
		Standing	its = sid_cmp(other, id) != 0 ? standing(g, group, other, false) : NOT_OUT;

		if (its != NOT_OUT && (its < own || (its == own && sid_cmp(other, id) < 0)))
			return true;
	}
	return false;
}

bool
strm_lane_leader(GroupShare *g, const StreamGroup *group, uint32 lane, LaneLeader *leader)
{
	uint8		key[KEY_BYTES];
	Standing	best = NOT_OUT;

	to_key(lane, STREAMID_MIN, key);
	while (rax_seek(&StrmArena, &g->lanes, RAX_GT, key, KEY_BYTES, key, NULL, NULL) &&
		   (key[0] << 8 | key[1]) == (int) lane)
	{
		StreamId	id = sid_from_key(key + 2);
		Standing	its = standing(g, group, id, false);

		if (its == NOT_OUT)
		{
			(void) rax_remove(&StrmArena, &g->lanes, key, KEY_BYTES, NULL);
			continue;
		}
		leader->alone = best == NOT_OUT;
		if (best == AT_WORK)
			break;
		if (its < best)
		{
			best = its;
			leader->id = id;
		}
	}
	return best != NOT_OUT;
}

void
strm_lanes_forget(GroupShare *g)
{
	backlog_drop(g);
	g->key_stats = (KeyStats) {0};
	rax_clear(&StrmArena, &g->lanes, NULL, NULL);
	g->lanes_key.len = 0;
}

void
strm_lanes_tidy(GroupShare *g, const StreamGroup *group)
{
	uint8		key[KEY_BYTES] = {0};

	for (RaxSeek op = RAX_GE; rax_seek(&StrmArena, &g->lanes, op, key, KEY_BYTES, key, NULL, NULL); op = RAX_GT)
		if (standing(g, group, sid_from_key(key + 2), false) == NOT_OUT)
			(void) rax_remove(&StrmArena, &g->lanes, key, KEY_BYTES, NULL);
}
