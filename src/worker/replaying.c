/*
 * replaying.c
 *	  The task that keeps a standby's streams up to date between reads.
 *
 * No answer depends on it: a read runs its own pass if it has to.  The task keeps the passes of
 * reads and of a promotion short.  The launcher requests it after WAL has been replayed.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"

#include "load/follower.h"
#include "standby/standby.h"
#include "worker/worker.h"

static void
follow(void *arg)
{
	Db		   *db = worker_find_streams();

	if (db == NULL)
		return;
	if (!follower_state().following)
		standby_background_pass(db);
	else if (standby_active(db))
		standby_discard(db, LOAD_NONE);
}

int
replay_task(void)
{
	if (RecoveryInProgress())
		task_failed(TASK_FAILED, worker_transaction(follow, NULL));
	else
		(void) strm_worker_want(MyDatabaseId, WORKER_LOAD);
	return 0;
}
