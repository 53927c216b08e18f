/*
 * parking.h
 *	  For a front end whose blocked readers wait without a backend.
 *
 * A change to a stream rings its doorbell.  Entries that only come due need a timer.
 */
#ifndef STREAM_API_PARKING_H
#define STREAM_API_PARKING_H

#include "api/api.h"
#include "store/doorbell.h"

/* Milliseconds until a parked group read has to be repeated; PG_INT64_MAX: never. */
typedef struct ReadTimers
{
	int64		due_in;			/* the next backoff or visibility timeout ends */
	int64		renew_in;		/* its consumer would soon count as gone */
} ReadTimers;

/*
 * Lower the timers after a group read that began at `since`, by strm_now_ms, and found nothing.
 * claim is the read's.
 */
extern void api_group_timers(GroupRef group, int64 claim, uint64 since, ReadTimers *timers);

/*
 * Lower *end, which a read of the stream has just resolved "$" to, below the entries whose commits
 * began after a time of CLOCK_MONOTONIC, in microseconds.  Returns false if some may be left.
 */
extern bool api_end_as_of(KeyArg key, uint64 time, StreamId *end);

#endif							/* STREAM_API_PARKING_H */
