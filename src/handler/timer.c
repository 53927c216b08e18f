/*
 * timer.c
 *	  The time limits of a handler.  Its timeout repeats, since it can catch query_canceled.
 */
#include "postgres.h"

#include <signal.h>

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "handler/handler.h"

#define REPEAT_MS		1000
#define CANCELS_MAX		5
#define LOCK_TICK_MS	10

static TimeoutId timer = MAX_TIMEOUTS;
static volatile sig_atomic_t cancels;
static volatile sig_atomic_t exits;

static TimeoutId lock_timer = MAX_TIMEOUTS;
static volatile sig_atomic_t was_waiting;
static volatile sig_atomic_t ended_wait;

static void
on_timeout(void)
{
	if (cancels < CANCELS_MAX)
		cancels++;
	else if (exits)
		ProcDiePending = true;
	QueryCancelPending = InterruptPending = true;
	SetLatch(MyLatch);

	/* A backend leads a process group, which has its children, such as COPY's PROGRAM. */
	(void) kill(-MyProcPid, SIGINT);
}

/*
 * A wait must last from one tick to the next.  Only one is cancelled, so that a handler that tries
 * again reaches the check for deadlocks.  A FATAL error leaves the timer running.
 */
static void
on_lock_tick(void)
{
	bool		waits = !proc_exit_inprogress && MyProc->waitLock != NULL;

	if (waits && was_waiting && !ended_wait)
		ended_wait = QueryCancelPending = InterruptPending = true;
	was_waiting = waits;
}

void
timer_start(int64 ms, bool may_exit)
{
	if (timer == MAX_TIMEOUTS)
		timer = RegisterTimeout(USER_TIMEOUT, on_timeout);
	cancels = was_waiting = ended_wait = 0;
	exits = may_exit;
	enable_timeout_every(timer, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms), REPEAT_MS);
}

void
timer_watch_locks(void)
{
	TimestampTz first = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), LOCK_TICK_MS);

	if (lock_timer == MAX_TIMEOUTS)
		lock_timer = RegisterTimeout(USER_TIMEOUT, on_lock_tick);
	enable_timeout_every(lock_timer, first, LOCK_TICK_MS);
}

bool
timer_ended_lock_wait(void)
{
	return ended_wait;
}

bool
timer_stop(void)
{
	if (timer != MAX_TIMEOUTS)
		disable_timeout(timer, false);
	if (lock_timer != MAX_TIMEOUTS)
		disable_timeout(lock_timer, false);
	if (cancels > 0 || ended_wait)
		QueryCancelPending = false;
	return cancels > 0;
}
