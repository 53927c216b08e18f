/*
 * expire.c
 *	  The task that enforces maxage on streams, whether or not entries are added to them.
 *
 * Each stream gets its own transaction.  The commits are asynchronous: a trim that a crash
 * undoes is simply repeated.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/maintain.h"
#include "journal/journal.h"
#include "worker/worker.h"

/* Keeps a database with very many streams from occupying a worker. */
#define PAUSE_FACTOR	10
#define MAX_PAUSE_MS	60000

typedef struct Streams
{
	StreamRef  *refs;
	int			n;
} Streams;

static void
list_streams(void *arg)
{
	Streams    *streams = arg;
	Db		   *db;
	int64		unused;

	if (!worker_has_extension())
		return;
	db = strm_db_get(MyDatabaseId, strm_catalog_oid());
	(void) pg_atomic_exchange_u64(&db->retention_due, PG_UINT64_MAX);
	streams->n = strm_registry_all(db, &streams->refs, &unused);
}

static void
trim_stream(void *stored_id)
{
	MemoryContextSwitchTo(CurTransactionContext);
	PushActiveSnapshot(GetTransactionSnapshot());
	api_expire(*(int64 *) stored_id);
	PopActiveSnapshot();
}

int
retention_task(void)
{
	TimestampTz began = GetCurrentTimestamp();
	Streams		streams = {0};
	long		took;

	task_failed(TASK_FAILED, worker_transaction(list_streams, &streams));
	for (int i = 0; i < streams.n; i++)
	{
		SharedStream *ss = streams.refs[i].ss;
		int64		stored_id;
		bool		expired;

		if (!strm_lock(ss, streams.refs[i].id, LW_SHARED))
			continue;
		stored_id = ss->stored_id;
		expired = strm_expiry_check(ss);
		strm_unlock(ss);
		if (expired)
			task_failed(TASK_PARTIAL, worker_transaction(trim_stream, &stored_id));
	}
	took = TimestampDifferenceMilliseconds(began, GetCurrentTimestamp());
	return (int) Min(PAUSE_FACTOR * took, MAX_PAUSE_MS);
}
