/*
 * clock_back.c
 *	  For LD_PRELOAD: the time of day is behind by one second for each byte of $CLOCK_BACK_FILE.
 *
 * Unlike libfaketime, it reads the environment only once, so background workers cannot escape it.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int	file = -1;

static void open_file(void) __attribute__((constructor));

static void
open_file(void)
{
	const char *path = getenv("CLOCK_BACK_FILE");

	if (path == NULL || (file = open(path, O_RDONLY | O_CLOEXEC)) < 0)
		abort();
}

int
clock_gettime(clockid_t clock, struct timespec *now)
{
	struct stat status;

	if (syscall(SYS_clock_gettime, clock, now) != 0)
		return -1;
	if (clock == CLOCK_REALTIME && file >= 0 && fstat(file, &status) == 0)
		now->tv_sec -= status.st_size;
	return 0;
}

int
gettimeofday(struct timeval *restrict now, void *restrict zone)
{
	struct timespec exact;

	if (clock_gettime(CLOCK_REALTIME, &exact) != 0)
		return -1;
	now->tv_sec = exact.tv_sec;
	now->tv_usec = exact.tv_nsec / 1000;
	return 0;
}
