/*
 * replaying.c
 *	  The task that keeps a standby's streams up to date between reads.
 *
 * No answer depends on it: a read runs its own pass if it has to.  The task wakes blocked readers,
 * and keeps the passes of reads and of a promotion short.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "utils/timestamp.h"

#include "load/follower.h"
#include "standby/standby.h"
#include "worker/worker.h"

static Db  *followed;			/* NULL: not looked up yet, or there is no extension */

static void
follow(void *arg)
{
	followed = worker_find_streams();
	if (followed == NULL)
		return;
	if (!follower_state().following)
		standby_background_pass(followed);
	else if (standby_active(followed))
		standby_discard(followed, LOAD_NONE);
}

int
replay_task(void)
{
	if (!RecoveryInProgress())
	{
		(void) strm_worker_want(MyDatabaseId, WORKER_LOAD);
		return 0;
	}
	if (followed == NULL || standby_pass_due(followed))
	{
		ErrorData  *error = worker_transaction(follow, NULL);

		task_failed(TASK_FAILED, error);
		if (error != NULL)
			return 0;
	}
	if (followed != NULL && standby_active(followed))
		strm_task_schedule(MyDatabaseId, WORKER_REPLAY,
						   TimestampTzPlusMilliseconds(GetCurrentTimestamp(),
													   standby_next_poll(followed)));
	return 0;
}
