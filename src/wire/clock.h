/*
 * clock.h
 *	  The clocks that the listener and its backends share.
 */
#ifndef STREAM_WIRE_CLOCK_H
#define STREAM_WIRE_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t
clock_ms(clockid_t clock)
{
	struct timespec time;

	clock_gettime(clock, &time);
	return (int64_t) time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

/* For all timers, which must not change when the system clock is set. */
static inline int64_t
monotonic_ms(void)
{
	return clock_ms(CLOCK_MONOTONIC);
}

static inline int64_t
monotonic_us(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return (int64_t) time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

/* The clock of entry ids. */
static inline int64_t
unix_ms(void)
{
	return clock_ms(CLOCK_REALTIME);
}

#endif							/* STREAM_WIRE_CLOCK_H */
