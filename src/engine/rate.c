/*
 * rate.c
 *	  A token bucket, for a group's rate limit.  See rate.h.
 *
 * The bucket counts tokens rather than time, so it stays valid when its limit changes.
 */
#include "rate.h"

#include <float.h>

uint64_t
rate_period(const RateLimit *limit)
{
	return limit->period != 0 ? limit->period : RATE_PERIOD_DEFAULT;
}

uint64_t
rate_burst(const RateLimit *limit)
{
	uint64_t	per_second = (uint64_t) limit->rate * 1000 / rate_period(limit);

	if (limit->burst != 0)
		return limit->burst;
	return per_second > 0 ? per_second : 1;
}

static double
time_per_token(const RateLimit *limit)
{
	return (double) rate_period(limit) * 1000 / limit->rate;
}

static double
missing_at(const Bucket *b, const RateLimit *limit, uint64_t now)
{
	double		burst = (double) rate_burst(limit);
	double		missing = b->missing < burst ? b->missing : burst;

	if (now > b->at)
		missing -= (double) (now - b->at) / time_per_token(limit);
	return missing > 0 ? missing : 0;
}

Bucket
bucket_empty_at(uint64_t time)
{
	return (Bucket) {DBL_MAX, time};
}

uint64_t
bucket_ready_at(const Bucket *b, const RateLimit *limit)
{
	double		lacking = missing_at(b, limit, b->at) - (double) (rate_burst(limit) - 1);

	return lacking > 0 ? b->at + (uint64_t) (lacking * time_per_token(limit)) + 1 : 0;
}

uint64_t
bucket_full_at(const Bucket *b, const RateLimit *limit)
{
	double		wait = missing_at(b, limit, b->at) * time_per_token(limit);
	double		most = (double) (UINT64_C(1) << 62);

	/* The largest burst at the lowest rate takes longer than a uint64_t can say. */
	return wait > 0 ? b->at + (uint64_t) (wait < most ? wait : most) + 1 : 0;
}

/* A reader that wakes at bucket_ready_at must find a token, whatever the rounding. */
uint64_t
bucket_tokens(const Bucket *b, const RateLimit *limit, uint64_t now)
{
	double		tokens = (double) rate_burst(limit) - missing_at(b, limit, now);

	if (now < bucket_ready_at(b, limit))
		return 0;
	return tokens > 1 ? (uint64_t) tokens : 1;
}

void
bucket_take(Bucket *b, const RateLimit *limit, uint64_t now, uint64_t n)
{
	b->missing = missing_at(b, limit, now) + (double) n;
	if (now > b->at)
		b->at = now;
}
