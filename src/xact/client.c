/*
 * client.c
 *	  Noticing that the client of a waiting session has gone.
 *
 * The server notices only when it next uses the socket.  By then the backend of a stopped worker,
 * which is first in the wait queue, would have taken an entry.
 */
#include "postgres.h"

#include <limits.h>

#include "libpq/libpq.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/memutils.h"

#include "compat.h"
#include "xact/client.h"

/*
 * Background workers have no socket, even those that send their output to a queue as DestRemote,
 * like pg_cron's.  Some platforms cannot report a closed socket.
 */
static bool
can_watch(void)
{
	return MyProcPort != NULL && whereToSendOutput == DestRemote && WaitEventSetCanReportClosed();
}

void
client_check(void)
{
	if (can_watch() && !pq_check_connection())
	{
		ClientConnectionLost = true;
		InterruptPending = true;
	}
	CHECK_FOR_INTERRUPTS();
}

/* WaitLatchOrSocket would build this set for each sleep, with five system calls. */
static WaitEventSet *
sleep_events(void)
{
	static WaitEventSet *kept;

	if (kept == NULL)
	{
		WaitEventSet *set = CreateUnownedWaitEventSet(3);

		AddWaitEventToSet(set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
		AddWaitEventToSet(set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
		AddWaitEventToSet(set, WL_SOCKET_CLOSED, MyProcPort->sock, NULL, NULL);
		kept = set;
	}
	return kept;
}

void
client_sleep(long timeout, uint32 wait_event)
{
	int			events = WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout > 0 ? WL_TIMEOUT : 0);
	WaitEvent	occurred;

	if (timeout == 0)
		return;
	timeout = Min(timeout, INT_MAX);
	if (!can_watch())
		(void) WaitLatch(MyLatch, events, timeout, wait_event);
	else if (WaitEventSetWait(sleep_events(), timeout, &occurred, 1, wait_event) > 0 &&
			 (occurred.events & WL_SOCKET_CLOSED) != 0)
		client_check();
}
