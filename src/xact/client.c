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

void
client_sleep(long timeout, uint32 wait_event)
{
	int			events = WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout > 0 ? WL_TIMEOUT : 0);

	if (timeout == 0)
		return;
	timeout = Min(timeout, INT_MAX);
	if (!can_watch())
		(void) WaitLatch(MyLatch, events, timeout, wait_event);
	else if ((WaitLatchOrSocket(MyLatch, events | WL_SOCKET_CLOSED, MyProcPort->sock, timeout,
								wait_event) & WL_SOCKET_CLOSED) != 0)
		client_check();
}
