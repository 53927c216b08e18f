/*
 * pending_owners.h
 *	  The first pending entries of each consumer of a group, for XINFO STREAM FULL.
 */
#ifndef STREAM_API_PENDING_OWNERS_H
#define STREAM_API_PENDING_OWNERS_H

#include "api/pending.h"

typedef struct PendingOwners PendingOwners;

/* The consumers are in order of name.  They and the group must outlast the result. */
extern PendingOwners *api_pending_owners(GroupTarget *gt, const ConsumerView *consumers, int n,
										 int64 count);

/*
 * Emits up to `count` entries of consumers[i], of which only the id, time and deliveries are valid.
 * Returns their number, or -1 if the group is gone.  Call it once for each consumer.
 */
extern int64 api_each_pending_owned(PendingOwners *owners, int i, PendingEmit emit, void *arg);

#endif							/* STREAM_API_PENDING_OWNERS_H */
