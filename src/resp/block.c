/*
 * block.c
 *	  BLOCK: deadlines, and sleeping while watching the client.
 *
 * A read first only probes, and skips a stream or group that an open transaction has locked.  If it
 * finds nothing, the turn loop sends the earlier replies and decides whether the read waits in this
 * backend.  It then sleeps outside any transaction.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "storage/latch.h"
#include "utils/memutils.h"

#include "resp/lock_watch.h"
#include "resp/progress.h"
#include "resp/transaction.h"
#include "wire/clock.h"

#define ADMISSION_CHECK_MS	1000
#define OVERDUE_MS			100
#define WATCHED_EVENTS		4

static RespSession *sleeper;

const Blocking *
block_begin(RespCall *call, int64 timeout, Blocking *storage)
{
	int64	   *deadline = &call->session->client.block_deadline;
	int64		now = monotonic_ms();

	if (timeout > PG_INT64_MAX - unix_ms())
		fail("ERR timeout is out of range");
	if (call->in_exec)
		return NULL;
	/* one more, since part of this millisecond has passed */
	if (*deadline == 0)
		*deadline = timeout == 0 ? BLOCK_FOREVER : now + Min(timeout, DURATION_MAX_MS) + 1;
	*storage = call->waiting != NULL ? *call->waiting : (Blocking) {.probe = true};
	if (!storage->probe)
		storage->timeout = *deadline == BLOCK_FOREVER ? -1 : Max(*deadline - now, 0);
	return storage;
}

bool
block_continue(RespCall *call)
{
	if (monotonic_ms() >= call->session->client.block_deadline)
		return false;
	call->outcome = RESP_BLOCKED;
	return true;
}

/* Returns why the wait must be abandoned, or RESP_NEED_INPUT. */
static RespOutcome
watch_sockets(const RespWait *wait, long timeout, uint32 wait_event)
{
	WaitEventSet *set = CreateUnownedWaitEventSet(WATCHED_EVENTS);
	WaitEvent	events[WATCHED_EVENTS];
	volatile RespOutcome outcome = RESP_NEED_INPUT;

	PG_TRY();
	{
		int			count;

		AddWaitEventToSet(set, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
		AddWaitEventToSet(set, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
		if (WaitEventSetCanReportClosed())
			AddWaitEventToSet(set, WL_SOCKET_CLOSED, wait->client_socket, NULL, NULL);
		if (wait->control_socket != PGINVALID_SOCKET)
			AddWaitEventToSet(set, WL_SOCKET_READABLE, wait->control_socket, NULL, NULL);
		count = WaitEventSetWait(set, timeout, events, WATCHED_EVENTS, wait_event);

		/* A latch that is set hides the sockets, so ask again without it. */
		if (count > 0 && (events[0].events & WL_LATCH_SET) != 0)
		{
			ModifyWaitEvent(set, events[0].pos, WL_LATCH_SET, NULL);
			count = WaitEventSetWait(set, 0, events, WATCHED_EVENTS, wait_event);
		}
		for (int i = 0; i < count && outcome != RESP_CLOSE; i++)
		{
			if ((events[i].events & WL_SOCKET_CLOSED) != 0)
				outcome = RESP_CLOSE;
			else if ((events[i].events & WL_SOCKET_READABLE) != 0)
				outcome = RESP_BLOCKED;
		}
	}
	PG_FINALLY();
	{
		FreeWaitEventSet(set);
	}
	PG_END_TRY();
	return outcome;
}

static void
sleep_watching(long timeout, uint32 wait_event)
{
	RespProgress *progress = sleeper->progress;
	int64		left = sleeper->client.block_deadline - monotonic_ms();
	RespOutcome outcome;

	if (timeout < 0 || timeout > ADMISSION_CHECK_MS)
		timeout = ADMISSION_CHECK_MS;
	MemoryContextSwitchTo(progress->command_context);
	transaction_commit();

	/*
	 * After a wait for a lock, the listener has to be told again that the read sleeps.  A read is
	 * overdue if the system clock, by which the caller measures its timeout, has been set back.
	 */
	outcome = lock_watch_pause() || left < -OVERDUE_MS ? RESP_BLOCKED
		: watch_sockets(progress->wait, timeout, wait_event);

	/* The abort of this transaction takes the reader out of the wait queues. */
	transaction_begin();
	MemoryContextSwitchTo(CurTransactionContext);
	if (outcome == RESP_NEED_INPUT && (ConfigReloadPending || !progress->wait->still_admitted()))
		outcome = RESP_BLOCKED;
	if (outcome != RESP_NEED_INPUT)
	{
		progress->interruption = outcome;
		fail("ERR the wait was interrupted");
	}
}

/*
 * Precedes each look, in which a group read may wait for a lock.  XREAD does not, and since it
 * looks after any wake-up, the timer's leftover signal would make it poll.
 */
static void
commit_and_watch(void)
{
	transaction_chain();
	if (sleeper->progress->attempt.call.command->run == cmd_xreadgroup)
		lock_watch_resume();
}

const Blocking *
block_waiting(RespSession *session)
{
	static const Blocking waiting = {.commit = commit_and_watch, .sleep = sleep_watching};

	sleeper = session;
	return &waiting;
}
