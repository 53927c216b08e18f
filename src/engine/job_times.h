/*
 * job_times.h
 *	  The times of a pending job that its record has overwritten.
 *
 * A record has one time, which each delivery and heartbeat replaces.  Monitoring needs the earlier
 * ones, so they are kept for the few jobs that have any.  They are not stored, and are skipped if
 * memory is short.  A job without them counts from its id, which can only make it look older.
 */
#ifndef STREAM_JOB_TIMES_H
#define STREAM_JOB_TIMES_H

#include "group.h"

/* In ms; 0: not known. */
typedef struct JobTimes
{
	uint64_t	restarted;		/* when it was redriven, or a snooze ended its failures */
	uint64_t	due;			/* when it last became due */
	uint64_t	delivered;		/* to its owner, if that has sent a heartbeat since */
	uint64_t	snoozed;		/* when it was first snoozed after its last failure, */
	uint64_t	failures;		/* and its delivery count then */
} JobTimes;

extern JobTimes job_times_get(const Arena *a, const StreamGroup *g, StreamId id);

/* The record changes from `old` to `r`.  now is 0 if the times are to be forgotten. */
extern void job_times_change(Arena *a, StreamGroup *g, const PendingRecord *old,
							 const PendingRecord *r, uint64_t now);

/* A dead letter has become a record again. */
extern void job_times_redriven(Arena *a, StreamGroup *g, StreamId id, uint64_t now);

extern void job_times_remove(Arena *a, StreamGroup *g, StreamId id);
extern void job_times_clear(Arena *a, StreamGroup *g);

#endif							/* STREAM_JOB_TIMES_H */
