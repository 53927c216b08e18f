/*
 * rounds.h
 *	  The rounds of retries that are running in a group's tenants (sched/rule_rounds.c).
 *
 * Rounds only change the order of jobs, so any of them may be dropped at any time.  All functions
 * need the stream's exclusive lock.
 */
#ifndef STREAM_ROUNDS_H
#define STREAM_ROUNDS_H

#include "store/key_health.h"

typedef struct TenantRound
{
	RetryRound	round;

	/*
	 * The due records up to here wait for the next round.  Reads that do not see the marked
	 * suspects (store/due.h) cannot say that of them, so they have the second bookmark.
	 */
	StreamId	deferred_to[DUE_KINDS][2];
} TenantRound;

static inline bool
has_tenant_rounds(const GroupShare *g)
{
	return g->health != 0 && key_health_of(g)->rounds.nkeys > 0;
}

/* NULL: the tenant has no round. */
extern TenantRound *tenant_round(const GroupShare *g, uint64 tenant);

/* Begin a round, in place of the tenant's current one.  Without memory it has none. */
extern void tenant_round_begin(GroupShare *g, uint64 tenant, uint64 now);
extern void tenant_round_end(GroupShare *g, uint64 tenant);
extern void tenant_rounds_end(GroupShare *g);

/* A transaction has left the group.  If no job can come back, end its rounds and halvings. */
extern void rounds_settle(GroupShare *g);

#endif							/* STREAM_ROUNDS_H */
