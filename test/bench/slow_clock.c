/*
 * slow_clock.c
 *	  Preloaded into a server under Callgrind, to slow its clock by more than Callgrind slows it.
 *
 * A handler ends a batch after 50 ms.  Its batches would otherwise shrink with the machine's load.
 */
#include <stdint.h>
#include <sys/time.h>
#include <time.h>

#define FACTOR			200
#define US_PER_SECOND	1000000

static int64_t started;			/* child processes inherit it */

int
gettimeofday(struct timeval *restrict result, void *restrict zone)
{
	struct timespec real;
	int64_t		now;

	clock_gettime(CLOCK_REALTIME, &real);
	now = (int64_t) real.tv_sec * US_PER_SECOND + real.tv_nsec / 1000;
	if (started == 0)
		started = now;
	now = started + (now - started) / FACTOR;
	*result = (struct timeval)
	{
		now / US_PER_SECOND, now % US_PER_SECOND
	};
	return 0;
}
