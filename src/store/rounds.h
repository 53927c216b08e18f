/*
 * rounds.h
 *	  The rounds of retries that are running in a group's buckets (sched/rule_rounds.c).
 *
 * Rounds only change the order of jobs, so any of them may be dropped at any time.  All functions
 * need the stream's exclusive lock.
 */
#ifndef STREAM_ROUNDS_H
#define STREAM_ROUNDS_H

#include "store/key_health.h"

typedef struct BucketRound
{
	RetryRound	round;

	/*
	 * The due records up to here wait for the next round.  Reads that do not see the marked
	 * suspects (store/due.h) cannot say that of them, so they have the second bookmark.
	 */
	StreamId	deferred_to[DUE_KINDS][2];
} BucketRound;

static inline bool
has_bucket_rounds(const GroupShare *g)
{
	return g->health != 0 && key_health_of(g)->rounds.nkeys > 0;
}

/* NULL: the bucket has no round. */
extern BucketRound *bucket_round(const GroupShare *g, uint32 bucket);

/* Begin a round, in place of the bucket's current one.  Without memory it has none. */
extern void bucket_round_begin(GroupShare *g, uint32 bucket, uint64 now);
extern void bucket_round_end(GroupShare *g, uint32 bucket);

/* End the rounds of all buckets that are not in `keep`, which may be NULL. */
extern void bucket_rounds_end(GroupShare *g, const LaneSet *keep);

/* A transaction has left the group.  If no job can come back, end its rounds and halvings. */
extern void rounds_settle(GroupShare *g);

#endif							/* STREAM_ROUNDS_H */
