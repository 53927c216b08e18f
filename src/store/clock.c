/*
 * clock.c
 *	  The clock that groups go by: how long something has been pending, and when
 *	  it is due.
 *
 * The server's clock may be put back, and what was delivered before would then
 * not be given out again for that long.  So this clock never goes back.  It is
 * the server's as long as that goes on; else it goes on by itself until the
 * server's has caught up.
 *
 *	server's clock	10:00 10:01 08:02 08:03 ...
 *	this one		10:00 10:01 10:02 10:03 ...
 *
 * Shared is its distance to CLOCK_MONOTONIC, which only counts: an atomic that
 * only grows.  After a start it begins no earlier than the latest delivery read.
 */
#include "postgres.h"

#include <time.h>

#include "datatype/timestamp.h"
#include "utils/timestamp.h"

#include "store/store.h"

static uint64
count_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64) t.tv_sec * 1000 + (uint64) t.tv_nsec / 1000000;
}

uint64
strm_monotonic_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64) t.tv_sec * 1000000 + (uint64) t.tv_nsec / 1000;
}

uint64
strm_server_ms(void)
{
	return (uint64) (GetCurrentTimestamp() +
					 (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY) / 1000;
}

/* The distance is at least so much from now on; returns what it is. */
static uint64
keep_distance(uint64 distance)
{
	uint64		shared = pg_atomic_read_u64(&StrmRegistry->clock);

	while ((int64) distance > (int64) shared)
		if (pg_atomic_compare_exchange_u64(&StrmRegistry->clock, &shared, distance))
			return distance;
	return shared;
}

/* Both clocks at one moment: a process may be held up between reading them. */
static void
read_clocks(uint64 *count, uint64 *server)
{
	do
	{
		*count = count_ms();
		*server = strm_server_ms();
	} while (count_ms() != *count);
}

uint64
strm_now_ms(void)
{
	uint64		count;
	uint64		server;

	read_clocks(&count, &server);
	return count + keep_distance(server - count);
}

uint64
strm_clock_at(uint64 monotonic_us)
{
	(void) strm_now_ms();		/* updates the distance */
	return (monotonic_us + 999) / 1000 + pg_atomic_read_u64(&StrmRegistry->clock);
}

void
strm_clock_passed(uint64 ms)
{
	(void) keep_distance(ms - count_ms());
}

/* Less than this comes of rounding. */
#define AHEAD_MIN	3

uint64
strm_clock_ahead(void)
{
	uint64		now = strm_now_ms();
	uint64		server = strm_server_ms();

	return now >= server + AHEAD_MIN ? now - server : 0;
}

uint64
strm_clock_shown(uint64 ms)
{
	uint64		ahead = strm_clock_ahead();

	return ms > ahead ? ms - ahead : ms;
}
