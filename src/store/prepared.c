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

#include "store/clock.h"
#include "store/listen_int.h"
#include "store/prepared.h"
#include "store/wake.h"

#define FIRST_PAUSE_US	50		/* the committing session is usually about to claim it */
#define LAST_PAUSE_US	10000
#define STALLED_MS		1000	/* after the commit, the sets are applied without the finish */
#define MAX_WAIT_MS		10000

/* What can be known of an element after the lock is released. */
typedef struct PreparedCopy
{
	uint64		serial;
	Db		   *db;
	PreparedInfo info;
	PreparedState state;
	TimestampTz committed_at;
	bool		overdue;
	bool		failed;
	bool		unjournaled;
	TransactionId finisher;
} PreparedCopy;

/* --- the list --- */

static Prepared *
element(EngHandle h)
{
	StrmAssert(LWLockHeldByMe(strm_prepared_lock()));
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

	StrmAssert(LWLockHeldByMeInMode(strm_prepared_lock(), LW_EXCLUSIVE));
	while (*link != h)
		link = &element(*link)->next;
	return link;
}

static void
unlink_element(Prepared *pr)
{
	*link_to(pr->self) = pr->next;
	strm_prepared_list()->length--;
	if (pr->number != 0)
		pg_atomic_fetch_sub_u32(&strm_prepared_list()->unjournaled, 1);
}

static void
set_unjournaled(Prepared *pr, uint64 number)
{
	StrmAssert(LWLockHeldByMeInMode(strm_prepared_lock(), LW_EXCLUSIVE) && pr->number == 0);
	pr->number = number;
	pg_atomic_fetch_add_u32(&strm_prepared_list()->unjournaled, 1);
}

static PreparedCopy
copy_of(const Prepared *pr)
{
	return (PreparedCopy) {
		pr->serial, db_of(pr), pr->info, pr->state, pr->committed_at, pr->overdue, pr->failed,
			pr->number != 0, pr->finisher
	};
}

static bool
copy_element(uint64 serial, PreparedCopy *copy)
{
	Prepared   *pr;

	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	for (pr = oldest(); pr != NULL && pr->serial != serial;)
		pr = element(pr->next);
	if (pr != NULL)
		*copy = copy_of(pr);
	LWLockRelease(strm_prepared_lock());
	return pr != NULL;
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
	bool		applied = end == SET_APPLIED || pr->number != 0;

	for (int i = 0; i < pr->nsets && !applied; i++)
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
		.state = PREPARED_BUILDING, .max_sets = max_sets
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
	APPEND(pr->sets, pr->nsets, pr->max_sets) = (PreparedSet) {ss->self, ss->id, set};
	pg_atomic_fetch_add_u32(&STRM_PTR(TxRecord, pr->tx)->refs, 1);
	part->prepared = set;
	part->holder = pr->info.xid;
	part->pid = 0;
	ss->nprepared++;
	if (STRM_PTR(ChangeSet, set)->regrant)
		pg_atomic_fetch_add_u32(&ss->regrants, 1);
}

/* Without the new number, the next checkpoint would take the stream for unchanged. */
void
strm_prepared_adopt_applied(Prepared *pr, SharedStream *ss, uint64 number)
{
	LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
	ss->stream.applied = number;
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	APPEND(pr->sets, pr->nsets, pr->max_sets) = (PreparedSet) {ss->self, ss->id, 0};
	if (pr->number == 0)
		set_unjournaled(pr, number);
	LWLockRelease(strm_prepared_lock());
	LWLockRelease(&ss->lock);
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
	pr->failed = pr->failed || pr->state == PREPARED_FINISHING;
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
	let_go(pr, pr->number != 0 ? PREPARED_COMMITTED : PREPARED_IN_DOUBT);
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
		return copy->state == PREPARED_COMMITTED || copy->state == PREPARED_APPLYING;
	committed = TransactionIdDidCommit(xid);
	if ((!committed && !TransactionIdDidAbort(xid)) || TransactionIdIsInProgress(xid))
		return false;

	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr = find(copy->serial, PREPARED_IN_DOUBT);
	if (pr != NULL && committed)
	{
		pr->state = PREPARED_COMMITTED;
		pr->committed_at = strm_monotonic_time();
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

		if (wanted && copy->db->dboid == MyDatabaseId && resolve(copy))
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
		TimestampDifferenceExceeds(copy->committed_at, strm_monotonic_time(), PREPARED_POLL_MS / 2);
}

/* --- applying --- */

static void
queue_sets(Prepared *pr, uint64 number, TimestampTz now)
{
	StrmAssert(LWLockHeldByMeInMode(&db_of(pr)->sequencer, LW_EXCLUSIVE));
	for (int i = 0; i < pr->nsets; i++)
		strm_changeset_queue(STRM_PTR(SharedStream, pr->sets[i].stream), pr->sets[i].set, number,
							 now);
}

static void
apply_queued_sets(Prepared *pr)
{
	/* The sets and their TxRecord before its status; pairs with the barrier after queue_pop. */
	pg_memory_barrier();
	pg_atomic_write_u32(&STRM_PTR(TxRecord, pr->tx)->status, TX_COMMITTED);
	for (int i = 0; i < pr->nsets; i++)
		strm_merge_soon(STRM_PTR(SharedStream, pr->sets[i].stream));
}

static bool
is_stalled(const PreparedCopy *copy)
{
	return copy->state == PREPARED_COMMITTED && !copy->unjournaled &&
		(copy->failed ||
		 TimestampDifferenceExceeds(copy->committed_at, strm_monotonic_time(), STALLED_MS));
}

/* Apply a committed transaction before it is finished.  Needs no transaction, and cannot fail. */
static bool
apply_unjournaled(const PreparedCopy *copy)
{
	Db		   *db = copy->db;
	TimestampTz now = GetCurrentTimestamp();
	Prepared   *pr;

	LWLockAcquire(&db->sequencer, LW_EXCLUSIVE);
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	pr = find(copy->serial, PREPARED_COMMITTED);
	if (pr != NULL && (!is_loaded(pr) || pr->number != 0 || pr->nsets == 0))
		pr = NULL;
	if (pr != NULL)
	{
		pr->state = PREPARED_APPLYING;
		set_unjournaled(pr, db->next_number++);
		/* Nothing is written, so the tables stay open to the rest of the restore. */
		db->void_numbers += pr->info.xid == RESTORED_XID;
	}
	LWLockRelease(strm_prepared_lock());
	if (pr != NULL)
		queue_sets(pr, pr->number, now);
	LWLockRelease(&db->sequencer);
	if (pr == NULL)
		return false;
	apply_queued_sets(pr);
	let_go(pr, PREPARED_COMMITTED);
	return true;
}

uint64
strm_prepared_unjournaled(uint64 serial, StreamFilter filter, const void *arg)
{
	uint64		found = 0;

	if (pg_atomic_read_u32(&strm_prepared_list()->unjournaled) == 0)
		return 0;
	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	for (Prepared *pr = oldest(); pr != NULL && found == 0; pr = element(pr->next))
	{
		for (int i = 0; pr->number != 0 && pr->serial > serial && i < pr->nsets && found == 0; i++)
			found = filter(pr->sets[i].stream_id, arg) ? pr->serial : 0;
	}
	LWLockRelease(strm_prepared_lock());
	return found;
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
		if (is_stalled(copy))
			(void) apply_unjournaled(copy);
	}
	pfree(copies);

	/* Keep polling while transactions come and go, so that they need not wake us. */
	LWLockAcquire(strm_prepared_lock(), LW_EXCLUSIVE);
	watched = list->watched = list->length > 0 || list->last_serial != last_serial;
	last_serial = list->last_serial;
	LWLockRelease(strm_prepared_lock());
	return watched;
}

/* --- waiting --- */

typedef struct Wait
{
	TimestampTz since;			/* 0: there was no pause yet */
	long		pause;			/* the last one, in microseconds */
} Wait;

static bool
has_timed_out(const Wait *wait)
{
	int			limit = LockTimeout > 0 ? Min(LockTimeout, MAX_WAIT_MS) : MAX_WAIT_MS;

	return wait->since != 0 &&
		TimestampDifferenceExceeds(wait->since, strm_monotonic_time(), limit);
}

/* Wait for the element's finisher, or else give others a moment to get to it.  55P03. */
static void
wait_once(Wait *wait, const PreparedCopy *copy)
{
	static uint32 wait_event = 0;

	CHECK_FOR_INTERRUPTS();
	if (copy->state == PREPARED_FINISHING)
	{
		XactLockTableWait(copy->finisher, NULL, NULL, XLTW_None);
		return;
	}
	if (has_timed_out(wait) && copy->state != PREPARED_APPLYING)
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("a committed prepared transaction has not been moved to the journal"),
				 errdetail("Its changes are stored in stream.prepared, with xid %lld.",
						   (long long) copy->info.key),
				 errhint("Check stream.tasks, or run CALL stream.fold() to move it.")));
	if (wait->since == 0)
		wait->since = strm_monotonic_time();
	if (wait_event == 0)
		wait_event = NamedWaitEvent("StreamPrepared");
	wait->pause = Min(Max(2 * wait->pause, FIRST_PAUSE_US), LAST_PAUSE_US);
	pgstat_report_wait_start(wait_event);
	pg_usleep(wait->pause);
	pgstat_report_wait_end();
}

/* Restored elements share one xid. */
static bool
find_unapplied(TransactionId xid, PreparedCopy *copy)
{
	bool		found = false;

	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	for (Prepared *pr = oldest(); pr != NULL; pr = element(pr->next))
	{
		found = pr->info.xid == xid && db_of(pr)->dboid == MyDatabaseId &&
			(pr->state == PREPARED_BUILDING || pr->state == PREPARED_APPLYING ||
			 (pr->number == 0 && pr->nsets > 0));
		if (found)
		{
			*copy = copy_of(pr);
			break;
		}
	}
	LWLockRelease(strm_prepared_lock());
	return found;
}

void
strm_wait_holder(TransactionId xid)
{
	Wait		wait = {0};
	PreparedCopy copy;

	XactLockTableWait(xid, NULL, NULL, XLTW_None);
	while (find_unapplied(xid, &copy))
	{
		if (resolve(&copy) && needs_worker(&copy))
			strm_prepared_defer(copy.serial);
		if (!((is_stalled(&copy) || has_timed_out(&wait)) && apply_unjournaled(&copy)))
			wait_once(&wait, &copy);
	}
}

void
strm_prepared_wait_journaled(uint64 serial)
{
	Wait		wait = {0};
	PreparedCopy copy;

	while (copy_element(serial, &copy))
	{
		strm_prepared_defer(serial);
		wait_once(&wait, &copy);
	}
}

/* --- finishing --- */

static Prepared *
try_claim(uint64 serial, TransactionId xid)
{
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

Prepared *
strm_prepared_claim(uint64 serial, bool wait)
{
	TransactionId xid = GetTopTransactionId();
	Wait		waited = {0};
	PreparedCopy copy;
	Prepared   *pr;

	while ((pr = try_claim(serial, xid)) == NULL && copy_element(serial, &copy) &&
		   pg_atomic_read_u32(&copy.db->load) == LOAD_DONE &&
		   (wait || copy.state != PREPARED_FINISHING))
		wait_once(&waited, &copy);
	return pr;
}

uint64
strm_prepared_queue(Prepared *pr)
{
	Db		   *db = db_of(pr);
	TimestampTz now = GetCurrentTimestamp();
	uint64		number;
	bool		loaded;

	LWLockAcquire(&db->sequencer, LW_EXCLUSIVE);
	LWLockAcquire(strm_prepared_lock(), LW_SHARED);
	loaded = is_loaded(pr);
	number = pr->number;
	LWLockRelease(strm_prepared_lock());
	pr->queued = loaded && number == 0;
	if (pr->queued)
	{
		number = db->next_number++;
		queue_sets(pr, number, now);
	}
	else if (loaded && !pg_atomic_read_u32(&db->in_use))
		db->next_number++;		/* a used number closes the tables to a restore */
	LWLockRelease(&db->sequencer);
	if (!loaded)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the streams of this database are being restored")));
	return number;
}

void
strm_prepared_finished(Prepared *pr, bool committed)
{
	if (committed && pr->queued)
		apply_queued_sets(pr);
	for (int i = 0; !committed && pr->queued && i < pr->nsets; i++)
	{
		SharedStream *ss = STRM_PTR(SharedStream, pr->sets[i].stream);

		LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
		strm_changeset_unqueue(ss, pr->sets[i].set);
		strm_merge(ss);
		strm_unlock(ss);
	}
	pr->queued = false;
	if (committed)
		strm_prepared_drop(pr, SET_APPLIED);
	else
		let_go(pr, PREPARED_COMMITTED);
}
