/*
 * clock.h
 *	  Pauses and timeouts that still end after the system clock has been set back.
 */
#ifndef STREAM_STORE_CLOCK_H
#define STREAM_STORE_CLOCK_H

#include "utils/timestamp.h"

#include "store/store.h"

/*
 * CLOCK_MONOTONIC, for use with the server's timestamp arithmetic.  It is positive and the same in
 * all processes, but it is not a date: compare it only with other results of this function.
 */
static inline TimestampTz
strm_monotonic_time(void)
{
	return (TimestampTz) strm_monotonic_us();
}

/* For times of the system clock: are they at least `ms` apart, in either direction? */
static inline bool
strm_times_differ(TimestampTz a, TimestampTz b, int64 ms)
{
	return Max(a, b) - Min(a, b) >= ms * 1000;
}

#endif							/* STREAM_STORE_CLOCK_H */
