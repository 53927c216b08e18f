/*
 * signals.c
 *	  The task that sends NOTIFY for streams that sessions listen to.
 *
 * When there is something to say, the worker says it in a transaction of its
 * own.  That is a notification a stream, whose payload is the newest id.
 *
 * So transactions that add never meet the lock that NOTIFY takes on the whole
 * cluster.  The worker meets it, and gives up after a second: it may have to
 * leave.  What it could not say is retried with backoff.  It commits without
 * waiting for the disk or for standbys.  A notification is no more than a hint
 * to look, and a restart of the server ends all sessions that could get it.
 *
 * It takes no lock of a stream and never looks into one.
 */
#include "postgres.h"

#include "commands/async.h"
#include "miscadmin.h"

#include "worker/worker.h"

#define ROUND_MAX	64			/* streams a transaction */
#define PAUSE_MS	10			/* limits a busy stream to 100 notifications a second */

static Signal signals[ROUND_MAX];

static void
say(const Signal *s)
{
	char		channel[CHANNEL_SIZE];
	char		id[64];

	strm_channel(s->name, s->len, channel);
	snprintf(id, sizeof(id), UINT64_FORMAT "-" UINT64_FORMAT, (uint64) s->newest.ms,
			 (uint64) s->newest.seq);
	Async_Notify(channel, id);
}

static void
say_all(void *count)
{
	for (int i = 0; i < *(int *) count; i++)
		say(&signals[i]);
}

int
notify_task(void)
{
	int			n = strm_signals_take(MyDatabaseId, signals, ROUND_MAX);
	ErrorData  *error = worker_transaction(say_all, &n);

	task_failed(TASK_FAILED, error);
	if (error == NULL)
		strm_signals_sent(MyDatabaseId, signals, n);
	return n == ROUND_MAX ? 0 : PAUSE_MS;
}
