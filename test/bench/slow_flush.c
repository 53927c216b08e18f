/*
 * slow_flush.c
 *	  For LD_PRELOAD: a disk on which each flush of the WAL takes FLUSH_MS.  Nothing is durable.
 */
#include <time.h>
#include <unistd.h>

#ifndef FLUSH_MS
#define FLUSH_MS 2
#endif

int
fdatasync(int fildes)
{
	struct timespec left = {FLUSH_MS / 1000, FLUSH_MS % 1000 * 1000000L};

	while (nanosleep(&left, &left) != 0)
		continue;
	return 0;
}

int
fsync(int fd)
{
	return 0;
}
