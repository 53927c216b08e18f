/*
 * lanes.h
 *	  Which entry holds a lane.  The stream's exclusive lock is held.  See also part.h.
 */
#ifndef STREAM_LANES_H
#define STREAM_LANES_H

#include "store/store.h"

/* Of a lane's entries that are out, the one that all others wait for. */
typedef struct LaneLeader
{
	StreamId	id;
	bool		alone;			/* no other entry has a hold on the lane */
} LaneLeader;

/* False: the lane is free.  Drops the lane's expired holds. */
extern bool strm_lane_leader(GroupShare *g, const StreamGroup *group, uint32 lane,
							 LaneLeader *leader);

#endif							/* STREAM_LANES_H */
