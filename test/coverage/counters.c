/*
 * Keeps gcov's counters in a file that all processes share, in builds with STREAM_COVERAGE.
 *
 * gcov writes its counts when a process exits, so it would lose those of every killed process, and
 * each session would end by rewriting hundreds of files.  Here, only a process with
 * STREAM_COVERAGE_DUMP in its environment writes them, and it does nothing else.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* flags.mk gives the library and the listener one each. */
#ifndef COUNTER_FILE
#define COUNTER_FILE "stream.counters"
#endif

/* From counters.ld. */
extern char coverage_start[];
extern char coverage_end[];

/* The linker sends each object's registration with gcov to the wrapper. */
extern void register_object(void *object) __asm__("__real___gcov_init");
extern void wrap_registration(void *object) __asm__("__wrap___gcov_init");
extern void write_counts(void) __asm__("__gcov_dump");

static int
is_dumping(void)
{
	return getenv("STREAM_COVERAGE_DUMP") != NULL;
}

/* gcov neither writes nor resets the counters of an object that it does not know. */
void
wrap_registration(void *object)
{
	if (is_dumping())
		register_object(object);
}

/* Runs after the registrations, whose constructors have a priority. */
static void
__attribute__((constructor))
share_counters(void)
{
	size_t		size = (size_t) coverage_end - (size_t) coverage_start;
	int			fd = open(COUNTER_FILE, O_RDWR | O_CREAT, 0600);

	if (fd < 0 || ftruncate(fd, (off_t) size) != 0 ||
		mmap(coverage_start, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED,
			 fd, 0) == MAP_FAILED)
	{
		perror(COUNTER_FILE);
		abort();
	}
	close(fd);
	if (is_dumping())
	{
		write_counts();
		_exit(0);
	}
}
