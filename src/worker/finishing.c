/*
 * finishing.c
 *	  The task that finishes committed prepared transactions.
 *
 * COMMIT PREPARED normally does that itself.  This is for the rest: after an error or a restart,
 * and for transactions that a subscription has committed.
 */
#include "postgres.h"

#include "api/maintain.h"
#include "store/prepared.h"
#include "worker/worker.h"

#define RETRY_MS	500

static void
finish_one(void *serial)
{
	api_finish_prepared(*(uint64 *) serial);
}

int
prepared_task(void)
{
	uint64	   *serials;
	int			n = strm_prepared_to_finish(PREPARED_NO_GID, &serials);
	int			pause_ms = 0;

	for (int i = 0; i < n; i++)
	{
		ErrorData  *error = worker_transaction(finish_one, &serials[i]);

		task_failed(TASK_PARTIAL, error);
		if (error != NULL)
			pause_ms = RETRY_MS;
	}
	return pause_ms;
}
