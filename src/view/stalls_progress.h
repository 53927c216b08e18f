/*
 * stalls_progress.h
 *	  The reasons of stream.stalled that follow from when a group last moved.
 */
#ifndef STREAM_STALLS_PROGRESS_H
#define STREAM_STALLS_PROGRESS_H

#include "view/stalls.h"

/* After this long without a read, consumers are taken to be gone; without a job, to be busy. */
#define QUIET_MS			60000

/* What strm_group_stalls knows of a group while it holds the stream's lock. */
typedef struct Movement
{
	const StreamGroup *group;
	const GroupShare *share;	/* may be NULL */
	const JobCounts *counts;
	uint64		now;
} Movement;

extern void check_no_consumer(const Movement *m, Stall *stall);
extern void check_busy(const Movement *m, Stall *stall);
extern void check_failing(const Movement *m, Stall *stall);

#endif							/* STREAM_STALLS_PROGRESS_H */
