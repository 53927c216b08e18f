/*
 * timer.c
 *	  The time limit of a handler.  It fires repeatedly, since a handler can catch query_canceled.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "handler/handler.h"

#define REPEAT_MS		1000
#define CANCELS_MAX		5

static TimeoutId timer = MAX_TIMEOUTS;
static volatile sig_atomic_t cancels;
static volatile sig_atomic_t exits;

static void
on_timeout(void)
{
	if (cancels < CANCELS_MAX)
		cancels++;
	else if (exits)
		ProcDiePending = true;
	QueryCancelPending = InterruptPending = true;
	SetLatch(MyLatch);
}

void
timer_start(int64 ms, bool may_exit)
{
	if (timer == MAX_TIMEOUTS)
		timer = RegisterTimeout(USER_TIMEOUT, on_timeout);
	cancels = 0;
	exits = may_exit;
	enable_timeout_every(timer, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms), REPEAT_MS);
}

bool
timer_stop(void)
{
	if (timer != MAX_TIMEOUTS)
		disable_timeout(timer, false);
	if (cancels > 0)
		QueryCancelPending = false;
	return cancels > 0;
}
