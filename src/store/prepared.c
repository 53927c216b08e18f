/*
 * prepared.c
 *	  The list of prepared transactions.  See prepared.h.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/timestamp.h"

#include "store/listen_int.h"
#include "store/prepared.h"
#include "store/wake.h"

#define FIRST_PAUSE_US	50		/* the committing session is usually about to claim it */
#define LAST_PAUSE_US	10000
#define MAX_WAIT_MS		10000

/* What can be known of an element after the lock is released. */
typedef struct PreparedCopy
{
	uint64		serial;
	Oid			dboid;
	PreparedInfo info;
	PreparedState state;
	TimestampTz committed_at;
	bool		overdue;
	TransactionId finisher;
} PreparedCopy;

/* --- the list --- */

static Prepared *
element(EngHandle h)
{
	Assert(LWLockHeldByMe(strm_prepared_lock()));
	return h != 0 ? STRM_PTR(Prepared, h) : NULL;
}

static Prepared *
oldest(void)
{
	return element(strm_prepared_list()->first);
}

static Db *
db_of(const Prepared *pr)
{
	return STRM_PTR(Db, pr->db);
}

static bool
is_loaded(const Prepared *pr)
{
	return !pr->discarded && pg_atomic_read_u32(&db_of(pr)->load) == LOAD_DONE;
}

static Prepared *
find(uint64 serial, PreparedState state)
{
	for (Prepared *pr = oldest(); pr != NULL; pr = element(pr->next))
	{
		if (pr->serial == serial)
			return pr->state == state ? pr : NULL;
	}
	return NULL;
}

/* The link that leads to an element; with 0, the end of the list. */
static EngHandle *
link_to(EngHandle h)
{
	EngHandle  *link = &strm_prepared_list()->first;

	Assert(LWLockHeldByMeInMode(strm_prepared_lock(), LW_EXCLUSIVE));
	while (*link != h)
		link = &element(*link)->next;
	return link;
}

static void
unlink_element(Prepared *pr)
{
	*link_to(pr->self) = pr->next;
	strm_prepared_list()->length--;
}

static PreparedCopy
copy_of(const Prepared *pr)
{
	return (PreparedCopy) {
		pr->serial, db_of(pr)->dboid, pr->info, pr->state, pr->committed_at, pr->overdue,
			pr->finisher
	};
}

/* All elements, palloc'd. */
static int
copy_list(PreparedCopy **copies)
{
	for (uint32 capacity = 8;;)
	{
		uint32		length;
		int			n = 0;

		*copies = palloc(capacity * sizeof(PreparedCopy));
		LWLockAcquire(strm_prepared_lock(), LW_SHARED);
		length = strm_prepared_list()->length;
		for (Prepared *pr = oldest(); pr != NULL; pr = element(pr->next))
		{
			if (length <= capacity)
				(*copies)[n++] = copy_of(pr);
		}
		LWLockRelease(strm_prepared_lock());
		if (length <= capacity)
			return n;
		pfree(*copies);
		capacity = 2 * length;
	}
}

/* Free an element that is off the list, with the sets that it still has. */
static void
destroy(Prepared *pr, SetEnd end)
{
	for (int i = 0; i < pr->nsets; i++)
	{
		SharedStream *ss = STRM_PTR(SharedStream, pr->sets[i].stream);

		LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
		strm_changeset_abandon(ss, pr->sets[i].set, end);
		strm_unlock(ss);
	}
	strm_tx_release(pr->tx);
	arena_free(&StrmArena, pr->self);
}

/* --- building --- */

Prepared *
strm_prepared_create(Db *db, const PreparedInfo *info, int max_sets)
{
	EngHandle	tx = strm_tx_new(info->xid);
	EngHandle	h = arena_alloc(&StrmArena, sizeof(Prepared) + max_sets * sizeof(PreparedSet),
								ARENA_SHRINK);
	Prepared   *pr;

	if (h == 0)
	{
		arena_free(&StrmArena, tx);
		strm_raise_full();
	}
	pg_atomic_write_u32(&STRM_PTR(TxRecord, tx)->refs, 1);
	pr = STRM_PTR(Prepared, h);
	*pr = (Prepared) {
		.self = h, .db = (EngHandle) ((char *) db - StrmArena.base), .tx = tx, .info = *info,
		.state = PREPARED_BUILDING
	};
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr->serial = ++strm_prepared_list()->last_serial;
	*link_to(0) = h;
	strm_prepared_list()->length++;
	LWLockRelease(strm_prepared_lock());
	return pr;
}

void
strm_prepared_adopt(Prepared *pr, SharedStream *ss, EngHandle set)
{
	Part	   *part = STRM_PTR(Part, STRM_PTR(ChangeSet, set)->part);

	AssertLockedExclusive(ss);
	pr->sets[pr->nsets++] = (PreparedSet) {ss->self, set};
	pg_atomic_fetch_add_u32(&STRM_PTR(TxRecord, pr->tx)->refs, 1);
	part->prepared = set;
	part->holder = pr->info.xid;
	part->pid = 0;
	ss->nprepared++;
}

static void
wake_launcher(void)
{
	LWLockAcquire(strm_listen_lock(), LW_EXCLUSIVE);
	launcher_wake();
	LWLockRelease(strm_listen_lock());
	strm_wake_latches();
}

/* The owner gives the element up. */
static void
let_go(Prepared *pr, PreparedState state)
{
	bool		discarded;
	bool		watched;

	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	discarded = pr->discarded;
	if (discarded)
		unlink_element(pr);
	pr->state = state;
	pr->overdue = state == PREPARED_COMMITTED;
	pr->finisher = InvalidTransactionId;
	watched = strm_prepared_list()->watched;
	strm_prepared_list()->watched = true;
	LWLockRelease(strm_prepared_lock());
	if (discarded)
		destroy(pr, SET_UNLOADED);
	if (!watched)
		wake_launcher();
}

void
strm_prepared_publish(Prepared *pr)
{
	let_go(pr, PREPARED_IN_DOUBT);
}

void
strm_prepared_drop(Prepared *pr, SetEnd end)
{
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	unlink_element(pr);
	LWLockRelease(strm_prepared_lock());
	destroy(pr, end);
}

/* Mark the elements of these streams.  Returns one that has no owner, taken off the list. */
static Prepared *
discard_next(Oid dboid, Oid catalog)
{
	for (Prepared *pr = oldest(); pr != NULL; pr = element(pr->next))
	{
		if (db_of(pr)->dboid != dboid || (OidIsValid(catalog) && db_of(pr)->catalog != catalog))
			continue;
		pr->discarded = true;
		if (pr->state == PREPARED_IN_DOUBT || pr->state == PREPARED_COMMITTED)
		{
			unlink_element(pr);
			return pr;
		}
	}
	return NULL;
}

void
strm_prepared_discard(Oid dboid, Oid catalog)
{
	for (;;)
	{
		Prepared   *pr;

		LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
		pr = discard_next(dboid, catalog);
		LWLockRelease(strm_prepared_lock());
		if (pr == NULL)
			return;
		destroy(pr, SET_UNLOADED);
	}
}

bool
strm_has_writers(const SharedStream *ss)
{
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
	{
		EngHandle	set = STRM_PTR(Part, h)->prepared;

		if (set == 0 || STRM_PTR(TxRecord, STRM_PTR(ChangeSet, set)->tx)->xid != RESTORED_XID)
			return true;
	}
	return false;
}

/* --- the outcome --- */

/*
 * If the transaction has ended, note its commit or release it.  Returns whether it has committed.
 * Only pg_xact decides: a process that takes no snapshots must not conclude a rollback from an
 * xid that seems old.
 */
static bool
resolve(const PreparedCopy *copy)
{
	TransactionId xid = copy->info.xid;
	Prepared   *pr;
	bool		committed;

	if (copy->state != PREPARED_IN_DOUBT)
		return copy->state == PREPARED_COMMITTED;
	committed = TransactionIdDidCommit(xid);
	if ((!committed && !TransactionIdDidAbort(xid)) || TransactionIdIsInProgress(xid))
		return false;

	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr = find(copy->serial, PREPARED_IN_DOUBT);
	if (pr != NULL && committed)
	{
		pr->state = PREPARED_COMMITTED;
		pr->committed_at = GetCurrentTimestamp();
		pr->overdue = pr->info.gid_hash == 0;
	}
	else if (pr != NULL)
		unlink_element(pr);
	LWLockRelease(strm_prepared_lock());
	if (pr != NULL && !committed)
		destroy(pr, SET_ROLLED_BACK);
	return committed;
}

int
strm_prepared_to_finish(uint32 gid_hash, uint64 **serials)
{
	PreparedCopy *copies;
	int			ncopies = copy_list(&copies);
	int			n = 0;

	*serials = palloc(ncopies * sizeof(uint64));
	for (const PreparedCopy *copy = copies; copy < copies + ncopies; copy++)
	{
		bool		wanted = gid_hash == PREPARED_ANY_GID || gid_hash == copy->info.gid_hash ||
			copy->overdue || copy->info.gid_hash == 0;

		if (wanted && copy->dboid == MyDatabaseId && resolve(copy))
			(*serials)[n++] = copy->serial;
	}
	pfree(copies);
	return n;
}

void
strm_prepared_defer(uint64 serial)
{
	Prepared   *pr;
	Oid			dboid = InvalidOid;

	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr = find(serial, PREPARED_COMMITTED);
	if (pr != NULL)
		pr->overdue = true;
	if (pr != NULL && is_loaded(pr))
		dboid = db_of(pr)->dboid;
	LWLockRelease(strm_prepared_lock());
	if (OidIsValid(dboid))
		(void) strm_worker_want(dboid, WORKER_FINISH);
}

/* Has the session of COMMIT PREPARED, if there is one, had its chance? */
static bool
needs_worker(const PreparedCopy *copy)
{
	if (copy->overdue || copy->info.gid_hash == 0)
		return true;
	return copy->state == PREPARED_COMMITTED &&
		TimestampDifferenceExceeds(copy->committed_at, GetCurrentTimestamp(), PREPARED_POLL_MS / 2);
}

bool
strm_prepared_poll(void)
{
	static uint64 last_serial;
	PreparedList *list = strm_prepared_list();
	PreparedCopy *copies;
	int			n = copy_list(&copies);
	bool		watched;

	for (const PreparedCopy *copy = copies; copy < copies + n; copy++)
	{
		if (resolve(copy) && needs_worker(copy))
			strm_prepared_defer(copy->serial);
	}
	pfree(copies);

	/* Keep polling while transactions come and go, so that they need not wake us. */
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	watched = list->watched = list->length > 0 || list->last_serial != last_serial;
	last_serial = list->last_serial;
	LWLockRelease(strm_prepared_lock());
	return watched;
}

/* --- finishing --- */

Prepared *
strm_prepared_claim(uint64 serial)
{
	TransactionId xid = GetTopTransactionId();
	Prepared   *pr;

	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr = find(serial, PREPARED_COMMITTED);
	if (pr != NULL && !is_loaded(pr))
		pr = NULL;
	if (pr != NULL)
	{
		pr->state = PREPARED_FINISHING;
		pr->finisher = xid;
	}
	LWLockRelease(strm_prepared_lock());
	return pr;
}

uint64
strm_prepared_queue(Prepared *pr)
{
	Db		   *db = db_of(pr);
	TimestampTz now = GetCurrentTimestamp();
	uint64		number = 0;

	LWLockAcquire(&db->sequencer, LW_EXCLUSIVE);
	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	pr->queued = is_loaded(pr);
	LWLockRelease(strm_prepared_lock());
	if (pr->queued)
	{
		number = db->next_number++;
		for (int i = 0; i < pr->nsets; i++)
			strm_changeset_queue(STRM_PTR(SharedStream, pr->sets[i].stream), pr->sets[i].set,
								 number, now);
	}
	LWLockRelease(&db->sequencer);
	if (!pr->queued)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the streams of this database are being restored")));
	return number;
}

void
strm_prepared_finished(Prepared *pr, bool committed)
{
	if (committed)
	{
		pg_memory_barrier();
		pg_atomic_write_u32(&STRM_PTR(TxRecord, pr->tx)->status, TX_COMMITTED);
	}
	for (int i = 0; i < pr->nsets && pr->queued; i++)
	{
		SharedStream *ss = STRM_PTR(SharedStream, pr->sets[i].stream);

		if (committed)
			strm_merge_soon(ss);
		else
		{
			LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
			strm_changeset_unqueue(ss, pr->sets[i].set);
			strm_merge(ss);
			strm_unlock(ss);
		}
	}
	pr->queued = false;
	if (committed)
	{
		pr->nsets = 0;			/* applying frees them */
		strm_prepared_drop(pr, SET_APPLIED);
	}
	else
		let_go(pr, PREPARED_COMMITTED);
}

/* --- waiting --- */

static bool
find_by_xid(TransactionId xid, PreparedCopy *copy)
{
	bool		found = false;

	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	for (Prepared *pr = oldest(); pr != NULL; pr = element(pr->next))
	{
		found = pr->info.xid == xid && db_of(pr)->dboid == MyDatabaseId;
		if (found)
		{
			*copy = copy_of(pr);
			break;
		}
	}
	LWLockRelease(strm_prepared_lock());
	return found;
}

static void
check_deadline(const PreparedCopy *copy, TimestampTz since)
{
	int			limit = LockTimeout > 0 ? Min(LockTimeout, MAX_WAIT_MS) : MAX_WAIT_MS;

	if (TimestampDifferenceExceeds(since, GetCurrentTimestamp(), limit))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("a committed prepared transaction has not been applied to its streams"),
				 errdetail("Its changes are stored in stream.prepared, with xid %lld.",
						   (long long) copy->info.key),
				 errhint("Check stream.tasks, or run CALL stream.fold() to apply it.")));
}

static void
pause_for(long us)
{
	static uint32 wait_event = 0;

	if (wait_event == 0)
		wait_event = NamedWaitEvent("StreamPrepared");
	pgstat_report_wait_start(wait_event);
	pg_usleep(us);
	pgstat_report_wait_end();
}

void
strm_wait_holder(TransactionId xid)
{
	TimestampTz since = 0;
	long		pause = FIRST_PAUSE_US;
	PreparedCopy copy;

	XactLockTableWait(xid, NULL, NULL, XLTW_None);
	while (find_by_xid(xid, &copy))
	{
		CHECK_FOR_INTERRUPTS();
		if (copy.state == PREPARED_FINISHING)
		{
			XactLockTableWait(copy.finisher, NULL, NULL, XLTW_None);
			continue;
		}
		if (since == 0)
			since = GetCurrentTimestamp();
		check_deadline(&copy, since);
		if (resolve(&copy) && needs_worker(&copy))
			strm_prepared_defer(copy.serial);
		pause_for(pause);
		pause = Min(2 * pause, LAST_PAUSE_US);
	}
}
