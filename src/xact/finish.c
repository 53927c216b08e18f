/*
 * finish.c
 *	  After COMMIT PREPARED: moving the transaction from stream.prepared to the journal.
 *
 * The finishing transaction deletes the rows, takes a number, queues the change sets and writes
 * the journal row, so the payload is always in exactly one of the two tables.  If it aborts, the
 * sets leave the queues again and a background worker retries.
 *
 * Its commit need not be flushed: after a crash it is repeated, and whatever depends on it comes
 * later in the WAL.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "storage/lmgr.h"

#include "load/background.h"
#include "store/tasks.h"
#include "xact/prepare.h"

static Prepared *finishing;
static bool first_write;		/* of its database */
static int	usual_synchronous_commit;

static void
move_to_journal(Prepared *pr, Relation rel)
{
	JournalWriter writer;
	Db		   *db = STRM_PTR(Db, pr->db);
	uint64		number;

	first_write = !pg_atomic_read_u32(&db->in_use);
	if (first_write && pr->info.xid == RESTORED_XID)
		journal_require_restored(db);
	journal_begin(&writer, db);
	if (first_write)
		journal_mark_in_use();
	prepared_table_take(rel, pr->info.key, pr->npieces, &writer.sink);
	journal_seal(&writer);
	TEST_POINT("finish-deleted");
	number = strm_prepared_queue(pr);
	TEST_POINT("finish-numbered");
	journal_finish(&writer, number);
}

void
strm_finish(uint64 serial)
{
	Relation	rel = strm_table_open(TABLE_PREPARED, RowExclusiveLock);

	Assert(finishing == NULL && !IsSubTransaction());
	TEST_POINT("finish-begun");
	finishing = strm_prepared_claim(serial);
	if (finishing != NULL)
	{
		/* With remote_apply, the client expects to find its entries on the standby. */
		usual_synchronous_commit = synchronous_commit;
		if (synchronous_commit != SYNCHRONOUS_COMMIT_REMOTE_APPLY)
			synchronous_commit = SYNCHRONOUS_COMMIT_OFF;
		if (finishing->journaled)
			move_to_journal(finishing, rel);
		else
			prepared_table_take(rel, finishing->info.key, finishing->npieces, NULL);
		TEST_POINT("finish-written");
	}
	table_close(rel, NoLock);
}

void
strm_finish_end(bool committed)
{
	Prepared   *pr = finishing;
	Db		   *db;

	if (pr == NULL)
		return;
	db = STRM_PTR(Db, pr->db);
	synchronous_commit = usual_synchronous_commit;
	if (committed)
	{
		TEST_POINT("finish-committed");
		if (first_write)
			pg_atomic_write_u32(&db->in_use, 1);
		if (pr->info.delays)
			(void) strm_worker_want(db->dboid, WORKER_ADD);
	}
	finishing = NULL;
	first_write = false;
	strm_prepared_finished(pr, committed);
	if (committed)
		journal_see_to_fold(db);
}

/* --- in the session of COMMIT PREPARED --- */

/*
 * A queued request for an exclusive lock waits for the other prepared transactions, which our
 * client may end only after this command has returned.  So do not wait behind it.
 */
static void
finish_and_commit(uint64 serial)
{
	if (!ConditionalLockRelationOid(strm_table_oid(TABLE_PREPARED), RowExclusiveLock))
	{
		strm_prepared_defer(serial);
		return;
	}
	strm_finish(serial);
	CommitTransactionCommand();
	StartTransactionCommand();
}

/* The transaction has committed, so the client must not be told of an error. */
static void
abort_and_warn(MemoryContext context)
{
	ErrorData  *error;

	HOLD_INTERRUPTS();
	MemoryContextSwitchTo(context);
	error = CopyErrorData();
	FlushErrorState();
	AbortCurrentTransaction();
	StartTransactionCommand();
	ereport(WARNING,
			(errcode(error->sqlerrcode),
			 errmsg("could not apply a committed prepared transaction to its streams: %s",
					error->message),
			 errdetail("Nothing is lost. A background worker will try again.")));
	RESUME_INTERRUPTS();
}

void
strm_finish_after(const char *gid)
{
	MemoryContext context = CurrentMemoryContext;	/* the portal's: it outlasts transactions */

	PG_TRY();
	{
		uint64	   *serials;
		int			n;

		strm_wake_init();
		n = strm_prepared_to_finish(strm_gid_hash(gid), &serials);
		for (int i = 0; i < n; i++)
			finish_and_commit(serials[i]);
	}
	PG_CATCH();
	{
		abort_and_warn(context);
	}
	PG_END_TRY();
	MemoryContextSwitchTo(context);
}
