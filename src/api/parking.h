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

/*
 * After a group read that began at `since`, by strm_now_ms, and found nothing: in how many
 * milliseconds the next backoff or visibility timeout ends, or PG_INT64_MAX.  claim is the read's.
 */
extern int64 api_group_due_in(GroupRef group, int64 claim, uint64 since);

#endif							/* STREAM_API_PARKING_H */
