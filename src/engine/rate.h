/*
 * rate.h
 *	  A token bucket, for a group's rate limit.
 *
 * The bucket holds up to `burst` tokens and gains `rate` of them in each period.  A delivery takes
 * one.  So any time T has at most rate * T / period + burst deliveries.
 *
 * Times are in microseconds.  The caller provides the clock and the locking.
 */
#ifndef STREAM_RATE_H
#define STREAM_RATE_H

#include <stdint.h>

#define RATE_MAX			1000000000	/* also of burst and max_active */
#define RATE_PERIOD_DEFAULT	1000
#define RATE_PERIOD_MAX		(UINT64_C(366) * 86400000)

typedef struct RateLimit
{
	uint32_t	rate;			/* deliveries per period; 0: no limit */
	uint32_t	burst;			/* 0: one second's worth */
	uint64_t	period;			/* ms; 0: RATE_PERIOD_DEFAULT */
} RateLimit;

/* All zero: it is full. */
typedef struct Bucket
{
	double		missing;		/* tokens short of a full bucket, */
	uint64_t	at;				/* at this time */
} Bucket;

/* The values in force, with the defaults filled in. */
extern uint64_t rate_period(const RateLimit *limit);
extern uint64_t rate_burst(const RateLimit *limit);

extern Bucket bucket_empty_at(uint64_t time);

/* The whole tokens that it holds. */
extern uint64_t bucket_tokens(const Bucket *b, const RateLimit *limit, uint64_t now);

/* From this time on it holds a token, and before it holds none. */
extern uint64_t bucket_ready_at(const Bucket *b, const RateLimit *limit);

/* From this time on it is full; 0: it always was. */
extern uint64_t bucket_full_at(const Bucket *b, const RateLimit *limit);

/* Take at most as many as it holds. */
extern void bucket_take(Bucket *b, const RateLimit *limit, uint64_t now, uint64_t n);

#endif							/* STREAM_RATE_H */
