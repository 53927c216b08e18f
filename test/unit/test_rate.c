/*
 * test_rate.c
 *	  The token bucket against a list of all deliveries, and the jitter of a backoff.
 */
#include "group.h"
#include "unit.h"

#define STEPS	300
#define START	UINT64_C(1800000000000000)

static RateLimit
random_limit(void)
{
	static const uint64_t periods[] = {0, 1, 7, 250, 60000, 86400000};

	return (RateLimit) {
		.rate = (uint32_t) unit_between(1, unit_one_in(2) ? 5 : 5000),
		.burst = (uint32_t) (unit_one_in(2) ? 0 : unit_between(1, 50)),
		.period = periods[unit_below(sizeof(periods) / sizeof(periods[0]))]
	};
}

/* Readers come at random times.  Every window is checked in integers. */
static void
test_upper_bound(void)
{
	RateLimit	limit = random_limit();
	uint64_t	period = rate_period(&limit) * 1000;
	bool		restarted = unit_one_in(2);
	uint64_t	burst = rate_burst(&limit);
	Bucket		b = restarted ? bucket_empty_at(START) : (Bucket) {0};
	uint64_t	time[STEPS] = {START};
	uint64_t	taken[STEPS] = {restarted ? burst : 0};

	for (int i = 1; i < STEPS; i++)
	{
		uint64_t	ready = bucket_ready_at(&b, &limit);
		uint64_t	sum = 0;

		CHECK_EQ(bucket_tokens(&b, &limit, bucket_full_at(&b, &limit)), burst);
		time[i] = time[i - 1] + unit_below(3 * period / limit.rate + 2);
		if (ready > time[i - 1])
		{
			CHECK_EQ(bucket_tokens(&b, &limit, ready - 1), 0);
			CHECK(bucket_tokens(&b, &limit, ready) > 0);
			if (unit_one_in(2))
				time[i] = ready;
		}
		taken[i] = bucket_tokens(&b, &limit, time[i]);
		if (unit_one_in(3))
			taken[i] = unit_below(taken[i] + 1);
		bucket_take(&b, &limit, time[i], taken[i]);
		for (int k = i; k >= 0; k--)
		{
			sum += taken[k];
			CHECK(sum * period <= limit.rate * (time[i] - time[k]) + burst * period);
		}
	}
}

/* Readers that come a millisecond late get the whole rate, if the burst covers that. */
static void
test_backlog(void)
{
	RateLimit	limit = {.rate = (uint32_t) unit_between(2, 100000)};
	Bucket		b = bucket_empty_at(START);
	uint64_t	now = START;
	uint64_t	total = 0;

	while (now < START + 2000000)
	{
		uint64_t	n;

		now = bucket_ready_at(&b, &limit) + 1000;
		n = bucket_tokens(&b, &limit, now);
		bucket_take(&b, &limit, now, n);
		total += n;
	}
	CHECK((total + 1) * 1000000 >= limit.rate * (now - START));
}

static void
test_extremes(void)
{
	RateLimit	fastest = {RATE_MAX, 0, 1};
	RateLimit	slowest = {1, RATE_MAX, RATE_PERIOD_MAX};
	Bucket		empty = bucket_empty_at(START);

	CHECK_EQ(rate_burst(&(RateLimit) {.rate = 30}), 30);
	CHECK_EQ(rate_burst(&(RateLimit) {.rate = 150, .period = 60000}), 2);
	CHECK_EQ(rate_burst(&(RateLimit) {.rate = 30, .period = 60000}), 1);
	CHECK_EQ(bucket_tokens(&empty, &fastest, 2 * START), UINT64_C(1000) * RATE_MAX);
	CHECK_EQ(bucket_tokens(&empty, &fastest, START - 1), 0);
	CHECK_EQ(bucket_ready_at(&empty, &slowest), START + RATE_PERIOD_MAX * 1000 + 1);
	CHECK_EQ(bucket_tokens(&(Bucket) {0}, &slowest, START), RATE_MAX);
}

static void
test_jitter(void)
{
	PolicyOptions options = {.backoff = {2, {1000, UINT32_MAX}}};
	int			tenths[10] = {0};

	CHECK_EQ(backoff_pause(&options, (StreamId) {1, 1}, 1), 1000);
	options.jitter = JITTER_ONE / 4;
	CHECK_EQ(backoff_pause(&options, (StreamId) {1, 1}, 0), 0);
	for (uint64_t seq = 0; seq < 10000; seq++)
	{
		StreamId	id = {START / 1000, seq};
		uint32_t	pause = backoff_pause(&options, id, 1);

		if (CHECK(pause >= 750 && pause <= 1250))
			tenths[(pause - 750) * 10 / 501]++;
		CHECK(backoff_pause(&options, id, 5) >= UINT32_MAX - UINT32_MAX / 4);
	}
	for (int i = 0; i < 10; i++)
		CHECK(tenths[i] > 850 && tenths[i] < 1150);
}

int
main(void)
{
	unit_begin("rate");
	test_extremes();
	test_jitter();
	for (int i = unit_scale(100); i > 0; i--)
	{
		test_upper_bound();
		test_backlog();
	}
	return unit_end();
}
