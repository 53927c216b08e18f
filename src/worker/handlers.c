/*
 * handlers.c
 *	  The task that tells the launcher which handlers a database has.
 */
#include "postgres.h"

#include "api/handlers.h"
#include "worker/worker.h"

static void
load_handlers(void *arg)
{
	Db		   *db = worker_find_streams();

	if (db != NULL)
		api_handlers_load(db);
}

int
handlers_task(void)
{
	task_failed(TASK_FAILED, worker_transaction(load_handlers, NULL));
	return 0;
}
