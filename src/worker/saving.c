/*
 * saving.c
 *	  The tasks that load a database's streams and checkpoint them.
 *
 * Loading is requested at startup, after a restore, and when a session was cancelled while
 * it loaded: a role with a short statement_timeout would otherwise never finish.
 *
 * A stream that cannot be checkpointed does not block the others: the checkpoint is
 * repeated without it.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/snapmgr.h"

#include "fold/fold.h"
#include "journal/background.h"
#include "worker/worker.h"

/* The streams of this database; NULL: it does not have the extension. */
static Db  *
find_streams(void)
{
	return worker_has_extension() ? strm_db_get(MyDatabaseId, strm_catalog_oid()) : NULL;
}

static void
load(void *arg)
{
	Db		   *db = *(Db **) arg = find_streams();

	if (db == NULL)
		return;
	PushActiveSnapshot(GetTransactionSnapshot());
	journal_load_in_background(db);
	PopActiveSnapshot();
}

int
load_task(void)
{
	Db		   *db = NULL;
	ErrorData  *error = worker_transaction(load, &db);

	if (error == NULL)
		return 0;
	if (db != NULL)
		strm_fold_failed(db, error->message);

	/* These need an administrator, and each attempt takes memory from the other databases. */
	if (error->sqlerrcode == ERRCODE_OUT_OF_MEMORY || error->sqlerrcode == ERRCODE_DATA_CORRUPTED)
		task_failed(TASK_ABANDONED, error);
	else
		task_failed(TASK_FAILED, error);
	return 0;
}

static void
checkpoint(void *arg)
{
	Db		   *db = *(Db **) arg = find_streams();

	if (db != NULL && pg_atomic_read_u32(&db->load) == LOAD_DONE && strm_can_fold())
		(void) fold_round(db, worker_next_transaction, false);
}

int
checkpoint_task(void)
{
	Db		   *db = NULL;
	ErrorData  *error;

	while ((error = worker_transaction(checkpoint, &db)) != NULL)
	{
		bool		one_stream = fold_blame();

		if (db != NULL)
			strm_fold_failed(db, error->message);
		task_failed(one_stream ? TASK_PARTIAL : TASK_FAILED, error);
		if (!one_stream)
			break;
	}
	(void) fold_forgive();
	return 0;
}
