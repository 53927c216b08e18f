/*
 * lock_probe.c
 *	  Logs the extension's long holds of lightweight locks, in any process of the server.
 *
 * probe.mk links it into the library.  It does nothing unless the server's environment has
 * STREAM_HOLDS, the path of the log.  A line has the microseconds of CPU time, and then the callers
 * that released the lock, innermost first, as offsets in the library.
 */
#include "postgres.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <time.h>

#include "storage/lwlock.h"

#define LOGGED_US	1000
#define CLOCK_US	100			/* reading the CPU clock is a system call, so it may be this old */
#define CALLERS		24

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker prescribes these names. */
extern bool __real_LWLockAcquire(LWLock *lock, LWLockMode mode);
extern bool __real_LWLockConditionalAcquire(LWLock *lock, LWLockMode mode);
extern void __real_LWLockRelease(LWLock *lock);
extern bool __wrap_LWLockAcquire(LWLock *lock, LWLockMode mode);
extern bool __wrap_LWLockConditionalAcquire(LWLock *lock, LWLockMode mode);
extern void __wrap_LWLockRelease(LWLock *lock);

/* NOLINTEND(clang-diagnostic-reserved-identifier) */

typedef struct Hold
{
	LWLock	   *lock;
	int64		since;
}			Hold;

static const char *log_path;
static Hold holds[64];
static int	nholds;

__attribute__((constructor))
static void
find_log(void)
{
	log_path = getenv("STREAM_HOLDS");
}

static int64
microseconds(clockid_t clock)
{
	struct timespec now;

	clock_gettime(clock, &now);
	return (int64) now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static int64
cpu_time(void)
{
	static int64 read_at;
	static int64 cpu;
	int64		now = microseconds(CLOCK_MONOTONIC);

	if (now - read_at >= CLOCK_US)
	{
		read_at = now;
		cpu = microseconds(CLOCK_THREAD_CPUTIME_ID);
	}
	return cpu;
}

static void
begin_hold(LWLock *lock)
{
	if (log_path == NULL)
		return;
	/* Errors release locks without telling us. */
	if (nholds == lengthof(holds))
		nholds = 0;
	holds[nholds++] = (Hold) {lock, cpu_time()};
}

/* Returns the length of the hold. */
static int64
end_hold(const LWLock *lock)
{
	for (int i = nholds - 1; i >= 0; i--)
	{
		int64		since = holds[i].since;

		if (holds[i].lock != lock)
			continue;
		nholds--;
		memmove(holds + i, holds + i + 1, (nholds - i) * sizeof(Hold));
		return cpu_time() - since;
	}
	return 0;
}

static void
log_hold(int64 length)
{
	void	   *callers[CALLERS];
	int			n = backtrace(callers, CALLERS);
	FILE	   *file = fopen(log_path, "a");
	Dl_info		library;
	Dl_info		caller;

	if (file == NULL || dladdr(holds, &library) == 0)
		abort();				/* an empty log would pass for a good result */
	fprintf(file, "%lld", (long long) length);
	for (int i = 0; i < n; i++)
	{
		if (dladdr(callers[i], &caller) != 0 && caller.dli_fbase == library.dli_fbase)
			fprintf(file, " %zx", (size_t) ((char *) callers[i] - 1 - (char *) library.dli_fbase));
	}
	fputc('\n', file);
	fclose(file);
}

bool
__wrap_LWLockAcquire(LWLock *lock, LWLockMode mode)
{
	bool		at_once = __real_LWLockAcquire(lock, mode);

	begin_hold(lock);
	return at_once;
}

bool
__wrap_LWLockConditionalAcquire(LWLock *lock, LWLockMode mode)
{
	bool		acquired = __real_LWLockConditionalAcquire(lock, mode);

	if (acquired)
		begin_hold(lock);
	return acquired;
}

void
__wrap_LWLockRelease(LWLock *lock)
{
	int64		length = end_hold(lock);

	__real_LWLockRelease(lock);
	if (length >= LOGGED_US)
		log_hold(length);
}
