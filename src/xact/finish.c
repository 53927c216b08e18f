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
 *
 * An unjournaled transaction (store/prepared.h) has its number, and its sets are applied.  Any
 * commit that changes one of its streams finishes it too, unless a worker was faster.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/memutils.h"

#include "load/background.h"
#include "load/identity.h"
#include "store/tasks.h"
#include "xact/pend.h"
#include "xact/prepare.h"

static List *finishing;			/* the Prepared that this transaction has claimed */
static bool first_write;		/* of its database */
static bool asynchronous;		/* this commit is, by our doing */
static int	usual_synchronous_commit;

/* The list grows first, so that no error can lose a claimed element. */
static Prepared *
claim(uint64 serial, bool wait)
{
	MemoryContext old = MemoryContextSwitchTo(TopTransactionContext);

	finishing = lappend(finishing, NULL);
	MemoryContextSwitchTo(old);
	llast(finishing) = strm_prepared_claim(serial, wait);
	return llast(finishing);
}

static void
move_to_journal(Prepared *pr, Relation rel)
{
	JournalWriter writer;
	Db		   *db = STRM_PTR(Db, pr->db);
	uint64		number;

	journal_begin(&writer, db);
	if (first_write)
		journal_mark_in_use();
	if (!pg_atomic_read_u32(&db->identified))
		identity_store(db);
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
	Db		   *db = strm_db_get(MyDatabaseId, strm_catalog_oid());
	Prepared   *pr;

	StrmAssert(finishing == NIL && !IsSubTransaction());
	/* Readers wait for a claimed element, so wait for the journal's lock before. */
	LockRelationOid(strm_table_oid(TABLE_JOURNAL(pg_atomic_read_u32(&db->journal))),
					RowExclusiveLock);
	TEST_POINT("finish-begun");
	pr = claim(serial, false);
	if (pr != NULL)
	{
		asynchronous = true;
		usual_synchronous_commit = synchronous_commit;
		synchronous_commit = SYNCHRONOUS_COMMIT_OFF;
		first_write = pr->journaled && !pg_atomic_read_u32(&db->in_use);
		if (first_write && pr->info.xid == RESTORED_XID)
			journal_require_restored(db);
		if (pr->journaled)
			move_to_journal(pr, rel);
		else
			prepared_table_take(rel, pr->info.key, pr->npieces, NULL);
		TEST_POINT("finish-written");
	}
	table_close(rel, NoLock);
}

static void
end_finish(Prepared *pr, bool committed)
{
	Db		   *db = STRM_PTR(Db, pr->db);

	if (committed)
	{
		TEST_POINT("finish-committed");
		if (first_write)
			pg_atomic_write_u32(&db->in_use, 1);
		if (pr->info.delays)
			(void) strm_worker_want(db->dboid, WORKER_ADD);
	}
	strm_prepared_finished(pr, committed);
	if (committed)
		journal_see_to_fold(db, false);
}

void
strm_finish_end(bool committed)
{
	List	   *claimed = finishing;

	if (claimed == NIL)
		return;
	finishing = NIL;
	if (asynchronous)
		synchronous_commit = usual_synchronous_commit;
	for (int i = 0; i < list_length(claimed); i++)
	{
		if (list_nth(claimed, i) != NULL)
			end_finish(list_nth(claimed, i), committed);
	}
	first_write = asynchronous = false;
}

/* --- before another transaction is stored --- */

/* A drop builds on nothing.  It must stay possible, because it can free a full disk. */
static bool
is_changed(int64 stream_id, const void *arg)
{
	for (const Pend *p = pend_first(); p != NULL; p = p->next)
	{
		if (p->id == stream_id && p->changeset != 0 && !p->dropped)
			return true;
	}
	return false;
}

/* All transactions claim in the order of the serial numbers, so they cannot deadlock here. */
void
strm_finish_unjournaled(void)
{
	for (uint64 serial = 0; (serial = strm_prepared_unjournaled(serial, is_changed, NULL)) != 0;)
	{
		Relation	rel = strm_table_open(TABLE_PREPARED, RowExclusiveLock);
		Prepared   *pr = claim(serial, true);

		if (pr != NULL)
			move_to_journal(pr, rel);
		table_close(rel, NoLock);
	}
}

void
strm_finish_wait_unjournaled(void)
{
	for (uint64 serial = 0; (serial = strm_prepared_unjournaled(serial, is_changed, NULL)) != 0;)
		strm_prepared_wait_journaled(serial);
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
			 errmsg("could not move a committed prepared transaction to the journal: %s",
					error->message),
			 errdetail("Its changes are durable and visible. "
					   "A background worker will try again.")));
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
