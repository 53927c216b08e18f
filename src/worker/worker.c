/*
 * worker.c
 *	  The background worker of a database.
 *
 * It is there while a session of its database listens to a stream, while delayed
 * entries wait, or while a job is to be done (store/db_worker.c says how it comes and goes).  It sleeps on
 * its latch.  After it has said something it pauses, however much has been added.
 * So a stream that is added to without pause makes a hundred notifications a
 * second and not one a transaction.
 *
 * A long job lets signals out between its transactions.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "worker/worker.h"

#define PAUSE_MS	10

PGDLLEXPORT void strm_worker_main(Datum arg);

static Oid	database;
static TimestampTz pause_end;	/* of saying signals */

/* Say what there is, unless it is too soon; returns how many ms are left then,
 * -1: there is nothing. */
static long
see_to_signals(bool something)
{
	long		left;

	if (!something)
		return -1;
	left = TimestampDifferenceMilliseconds(GetCurrentTimestamp(), pause_end);
	if (left > 0)
		return left;
	say_signals(database);
	pause_end = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), PAUSE_MS);
	return 0;
}

void
worker_breathe(void)
{
	bool		something;
	uint32		jobs;
	uint64		due;

	CHECK_FOR_INTERRUPTS();
	if (!strm_worker_wanted(database, &something, &jobs, &due))
		proc_exit(0);
	(void) see_to_signals(something);
}

static void
set(const char *name, const char *value)
{
	SetConfigOption(name, value, PGC_SUSET, PGC_S_OVERRIDE);
}

static long
sooner(long a, long b)
{
	return a < 0 ? b : b < 0 ? a : Min(a, b);
}

static void
work(void)
{
	uint32		wait_event = NamedWaitEvent("StreamWorker");
	bool		something;
	uint32		jobs;
	uint64		due;

	while (strm_worker_wanted(database, &something, &jobs, &due))
	{
		long		timeout = see_to_signals(something);

		if (timeout == 0)
			continue;
		if (jobs != 0 && jobs_pause() <= 0)
		{
			do_jobs(database, jobs);
			continue;
		}
		if (due != 0 && due_pause(due) <= 0)
		{
			add_due(database);
			continue;
		}
		if (jobs != 0)
			timeout = sooner(timeout, jobs_pause());
		if (due != 0)
			timeout = sooner(timeout, due_pause(due));
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH | (timeout > 0 ? WL_TIMEOUT : 0),
						 timeout, wait_event);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
}

void
strm_worker_main(Datum arg)
{
	database = DatumGetObjectId(arg);

	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();

	if (strm_shmem_ready() && strm_worker_begin(database))
	{
		BackgroundWorkerInitializeConnectionByOid(database, InvalidOid, BGWORKER_BYPASS_ALLOWCONN);
		strm_wake_init();
		set("synchronous_commit", "off");
		set("lock_timeout", "1s");
		pgstat_report_activity(STATE_IDLE, NULL);
		work();
	}
	proc_exit(0);
}
