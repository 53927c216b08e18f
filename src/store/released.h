/*
 * released.h
 *	  The index of a group's released entries by lane, for reads to skip those that wait.
 *
 * While it exists, it has every merged pending entry that is released and not parked.  An entry
 * starts out unsorted and moves to its lane once a read has found it blocked.  Ids that are no
 * longer released are removed lazily.  The index may be dropped at any time.
 *
 * Functions that change a share need the stream's exclusive lock.
 */
#ifndef STREAM_RELEASED_H
#define STREAM_RELEASED_H

#include "engine/keyindex.h"
#include "store/store.h"

static inline uint64
released_count(const StreamGroup *group)
{
	return group != NULL ? group->pending.released - group->pending.parked : 0;
}

#define NO_IDS	((IdRange) {STREAMID_MAX, STREAMID_MIN})

static inline void
range_include(IdRange *range, StreamId id)
{
	if (sid_cmp(id, range->lo) < 0)
		range->lo = id;
	if (sid_cmp(id, range->hi) > 0)
		range->hi = id;
}

static inline bool
may_have_hastened(const GroupShare *g)
{
	return !g->hastened_known || !sid_is_zero(g->hastened.hi);
}

/* Are there enough released entries to justify an index, and few enough to afford it? */
extern bool released_worth_indexing(const StreamGroup *group);

/* Create the index if necessary.  False: out of memory. */
extern bool released_index(GroupShare *g, const StreamGroup *group);
extern void released_drop(GroupShare *g);
extern void released_set_lane(GroupShare *g, StreamId id, uint32 lane);

/* A lower bound of the released entries above `after` that are not in a closed lane. */
extern StreamId released_next(GroupShare *g, const StreamGroup *group, const LaneSet *closed,
							  StreamId after);

/* The operation has been applied to the group. */
extern void released_applied(GroupShare *g, const StreamGroup *group, const Gop *op);

#endif							/* STREAM_RELEASED_H */
