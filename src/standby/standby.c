/*
 * standby.c
 *	  When a standby runs a pass.  See standby.h.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "shelf/away.h"
#include "standby/pass.h"
#include "store/tasks.h"

#define WAITERS_POLL_MS		10
#define BUSY_POLL_MS		200
#define IDLE_POLL_MS		10000
#define RECENTLY_MS			(3 * STANDBY_NAP_MS)

static Db  *current_db;			/* the one that this process has used last */

static bool
is_recent(pg_atomic_uint64 *time, TimestampTz now)
{
	TimestampTz then = (TimestampTz) pg_atomic_read_u64(time);

	return then <= now && !TimestampDifferenceExceeds(then, now, RECENTLY_MS);
}

static void
standby_init(StandbyDb *standby)
{
	memset(standby, 0, sizeof(StandbyDb));
	pg_atomic_init_u32(&standby->busy, 0);
	ConditionVariableInit(&standby->released);
	pg_atomic_init_u64(&standby->stamp, 0);
	pg_atomic_init_u64(&standby->retry_at, 0);
	pg_atomic_init_u64(&standby->changed_at, GetCurrentTimestamp());
	pg_atomic_init_u64(&standby->waited_at, 0);
	pg_atomic_init_u64(&standby->polled_at, 0);
	pg_atomic_init_u64(&standby->polled_lsn, 0);
	pg_atomic_init_u32(&standby->has_holders, 0);
}

static void
activate(Db *db)
{
	uint32		expected = LOAD_NONE;
	bool		allocated;

	LWLockAcquire(strm_registry_lock(), LW_EXCLUSIVE);
	if (db->standby == 0)
	{
		db->standby = arena_alloc(&StrmArena, sizeof(StandbyDb), ARENA_SHRINK);
		if (db->standby != 0)
			standby_init(standby_of(db));
	}
	allocated = db->standby != 0;
	LWLockRelease(strm_registry_lock());
	if (!allocated)
		strm_raise_full();
	if (pg_atomic_compare_exchange_u32(&db->load, &expected, LOAD_STANDBY))
		(void) strm_worker_want(db->dboid, WORKER_REPLAY);
}

static uint64
latest_stamp(const Db *db)
{
	uint64		stamp;

	InvalidateCatalogSnapshot();
	stamp = strm_stamp(GetCatalogSnapshot(db->catalog));
	InvalidateCatalogSnapshot();
	return stamp;
}

/* The segment rows just read may belong to a checkpoint that memory does not know yet. */
static void
after_segment_read(void)
{
	if (!pass_running() && standby_active(current_db))
		standby_catch_up(current_db, NULL);
}

void
standby_catch_up(Db *db, Snapshot snapshot)
{
	current_db = db;
	away_after_fetch = after_segment_read;
	if (RecoveryInProgress() && pg_atomic_read_u32(&db->load) == LOAD_NONE)
		activate(db);
	if (!standby_active(db))
		return;
	pg_read_barrier();
	if (RecoveryInProgress())
	{
		uint64		stamp = snapshot != NULL ? strm_stamp(snapshot) : latest_stamp(db);

		if (standby_covers(standby_of(db), stamp))
			return;
		pass_run(db, stamp);
	}
	if (!RecoveryInProgress())
		pass_promote(db);
}

/*
 * The update to 0.3.0 needs the new library on the primary, and so a restart, which has ended all
 * reservations that no commit has named.  The view stream.standby comes with that update.
 */
void
standby_check_cursors(Db *db, const char *command)
{
	if (!standby_active(db) || pg_atomic_read_u32(&standby_of(db)->has_holders))
		return;
	if (!OidIsValid(get_relname_relid("standby", strm_schema_oid())))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("%s on a standby server needs version 0.3.0 of the extension", command),
				 errdetail("With an older primary, a cursor could skip entries."),
				 errhint("Upgrade the primary and run ALTER EXTENSION stream UPDATE there.")));
	standby_catch_up(db, NULL);
	pg_atomic_write_u32(&standby_of(db)->has_holders, 1);
}

int64
standby_unloaded(Db *db)
{
	StreamRef  *refs;
	int			n = strm_registry_list(db, &refs);
	int64		unloaded = 0;

	for (int i = 0; i < n; i++)
	{
		if (!strm_lock(refs[i].ss, refs[i].id, LW_SHARED))
			continue;
		unloaded += refs[i].ss->unloaded;
		strm_unlock(refs[i].ss);
	}
	pfree(refs);
	return unloaded;
}

/* --- blocked readers --- */

void
standby_note_waiter(Db *db)
{
	TimestampTz now = GetCurrentTimestamp();
	bool		first = !is_recent(&standby_of(db)->waited_at, now);

	pg_atomic_write_u64(&standby_of(db)->waited_at, now);
	if (first)
		(void) strm_worker_want(db->dboid, WORKER_REPLAY);
}

bool
standby_unattended(Db *db)
{
	static XLogRecPtr probed_at = InvalidXLogRecPtr;
	XLogRecPtr	lsn = GetXLogReplayRecPtr(NULL);

	if (!RecoveryInProgress())
		return true;
	if (lsn == probed_at || is_recent(&standby_of(db)->polled_at, GetCurrentTimestamp()))
		return false;
	probed_at = lsn;
	return true;
}

/* The auxiliary processes, which include the startup process, follow the backends. */
bool
standby_replay_blocked(void)
{
	for (int i = MaxBackends; i < MaxBackends + NUM_AUXILIARY_PROCS; i++)
	{
		volatile PGPROC *process = GetPGProcByNumber(i);

		if (process->wait_event_info == WAIT_EVENT_RECOVERY_CONFLICT_SNAPSHOT)
			return true;
	}
	return false;
}

/* --- the background task --- */

static bool
retry_due(StandbyDb *standby)
{
	TimestampTz retry_at = (TimestampTz) pg_atomic_read_u64(&standby->retry_at);

	return retry_at != 0 && retry_at <= GetCurrentTimestamp();
}

bool
standby_pass_due(Db *db)
{
	return !standby_active(db) || retry_due(standby_of(db)) ||
		pg_atomic_read_u64(&standby_of(db)->polled_lsn) != GetXLogReplayRecPtr(NULL);
}

void
standby_background_pass(Db *db)
{
	XLogRecPtr	lsn = GetXLogReplayRecPtr(NULL);

	standby_catch_up(db, NULL);
	if (!standby_active(db))
		return;
	if (retry_due(standby_of(db)))
		pass_run(db, 0);
	pg_atomic_write_u64(&standby_of(db)->polled_lsn, lsn);
}

/* Each poll can cost a new process, so a database is polled less often the longer it is quiet. */
int
standby_next_poll(Db *db)
{
	StandbyDb  *standby = standby_of(db);
	TimestampTz now = GetCurrentTimestamp();
	TimestampTz changed_at = (TimestampTz) pg_atomic_read_u64(&standby->changed_at);
	long		quiet = TimestampDifferenceMilliseconds(changed_at, now);

	pg_atomic_write_u64(&standby->polled_at, now);
	if (is_recent(&standby->waited_at, now))
		return WAITERS_POLL_MS;
	/* Until its first write, the database may be under restore, and each pass starts over. */
	if (!pg_atomic_read_u32(&db->in_use))
		return IDLE_POLL_MS;
	return (int) Min(Max(quiet / 10, BUSY_POLL_MS), IDLE_POLL_MS);
}

List *
standby_databases(void)
{
	List	   *databases = NIL;
	EngHandle	h;

	/* A Db is never freed, and new ones are put in front. */
	LWLockAcquire(strm_registry_lock(), LW_SHARED);
	h = StrmRegistry->dbs;
	LWLockRelease(strm_registry_lock());
	for (; h != 0; h = STRM_PTR(Db, h)->next)
		if (standby_active(STRM_PTR(Db, h)))
			databases = lappend(databases, STRM_PTR(Db, h));
	return databases;
}

void
standby_discard(Db *db, LoadState load)
{
	StandbyDb  *standby = standby_of(db);
	Replica    *replica;

	if (!pass_try_lock(standby))
		return;
	if (standby_active(db))
	{
		pg_atomic_write_u64(&standby->stamp, 0);
		while ((replica = replica_after(standby, NULL)) != NULL)
			replica_drop(standby, replica);
		replicas_forget(standby);
		standby->lsn = InvalidXLogRecPtr;
		standby->whole = (SavedWhole) {0};
		pg_atomic_write_u32(&db->in_use, 0);
		strm_registry_discard(db->dboid, db->catalog, load);
	}
	pass_unlock(standby);
	strm_wake_flush();
}
