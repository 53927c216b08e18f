/*
 * repair.h
 *	  Running, cancelling and correcting any job that no consumer holds.
 *
 * Each concerns one group.  With all_groups, it also concerns the others in which the job is
 * waiting or retrying.  A delayed job belongs to all groups of its stream, so it is refused (55000)
 * if there are others and all_groups is not set.  All need SELECT and UPDATE; 42704.
 */
#ifndef STREAM_API_REPAIR_H
#define STREAM_API_REPAIR_H

#include "api/api.h"

/* Both return how many jobs they affected. */
extern int64 api_run(GroupRef group, const StreamIds *ids, bool all_groups);
extern int64 api_cancel(GroupRef group, const StreamIds *ids, bool all_groups);

/* Finish a waiting or retrying job.  Unlike a cancelled one, it keeps its job_key. */
extern bool api_skip(GroupRef group, StreamId id);

/*
 * Cancel a job and append an entry.  Only with all_groups do other groups get it, and they then
 * lose the original even if it is dead there.  A delayed job is changed in place.  Also needs
 * INSERT.  55000 if there is no such job.
 */
extern StreamId api_replace(GroupRef group, StreamId id, const StreamFields *fields,
							bool all_groups);

/*
 * Cancel only dead jobs, by their original ids.  Needs only UPDATE, and SELECT and DELETE on the
 * dead-letter queue.  22023 for the id of a dead letter itself.
 */
extern int64 api_discard(GroupRef group, const StreamIds *ids);

/* Deliver dead jobs again; NULL ids mean all.  Returns how many.  Needs only UPDATE. */
extern int64 api_redrive(GroupRef group, const StreamIds *ids, OptInt count, bool all_groups);

/* Redrive the finished and dead jobs of a range.  Returns how many.  Needs only UPDATE. */
extern int64 api_replay(GroupRef group, IdRange range);

/* The same for a list, which must not be NULL. */
extern int64 api_replay_ids(GroupRef group, const StreamIds *ids);

#endif							/* STREAM_API_REPAIR_H */
