/*
 * gates.c
 *	  Locks with which the clients of a front end take turns at a key.  See gates.h.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/lock.h"
#include "storage/procarray.h"
#include "utils/resowner.h"

#include "api/common.h"
#include "api/gates.h"
#include "store/blame.h"
#include "store/patience.h"
#include "xact/xact.h"

/* All are exclusive, so this also bounds a database's entries in the server's lock table. */
#define GATES	1024
#define PER_KEY	3
#define WORDS	(GATES / 64)

static uint64 wanted[WORDS];
static uint32 last_tried;
static bool pinned;
static bool stubborn;			/* it keeps its gates during a wait that has a limit */
static bool released;			/* for a wait, and not taken again */

void
api_gates_want(KeyArg key, int gates)
{
	uint32		hash = hash_bytes((const unsigned char *) key.name, (int) key.len);

	for (uint32 gate = hash % (GATES / PER_KEY) * PER_KEY; gates != 0; gate++, gates >>= 1)
		wanted[gate / 64] |= (uint64) (gates & 1) << (gate % 64);
}

void
api_gates_want_all(void)
{
	memset(wanted, 0xFF, sizeof(wanted));
}

void
api_gates_forget(void)
{
	memset(wanted, 0, sizeof(wanted));
	pinned = stubborn = released = false;
	strm_wait_aside = NULL;
}

/* The locks belong to the transaction, even if a subtransaction takes them again. */
static void
set_gates(bool take)
{
	ResourceOwner owner = CurrentResourceOwner;

	CurrentResourceOwner = TopTransactionResourceOwner;
	for (int word = 0; word < WORDS; word++)
	{
		for (uint64 left = wanted[word]; left != 0; left &= left - 1)
		{
			LOCKTAG		tag;

			last_tried = word * 64 + pg_rightmost_one_pos64(left);
			SET_LOCKTAG_OBJECT(tag, MyDatabaseId, InvalidOid, last_tried, 0);
			if (take)
				(void) LockAcquire(&tag, ExclusiveLock, false, false);
			else
				(void) LockRelease(&tag, ExclusiveLock, false);
		}
	}
	CurrentResourceOwner = owner;
}

static void
wait_aside(TransactionId xid)
{
	(void) api_gates_wait(xid, 0);
	api_gates_resume();
}

void
api_gates_take(void)
{
	if (RecoveryInProgress())
		return;
	set_gates(true);
	released = false;
	strm_wait_aside = wait_aside;
}

bool
api_gates_want_busy(void)
{
	return (wanted[last_tried / 64] >> (last_tried % 64) & 1) != 0;
}

void
api_gates_pin(bool repeated)
{
	pinned = true;
	stubborn = repeated;
}

bool
api_gates_broken(void)
{
	return pinned && released;
}

bool
api_gates_wait(TransactionId xid, TimestampTz until)
{
	volatile bool ended = false;

	if (strm_wait_aside == NULL)
		return strm_wait_xact(xid, until);
	strm_wait_aside = NULL;
	PG_TRY();
	{
		if (!(stubborn && until != 0) && TransactionIdIsInProgress(xid))
		{
			strm_check_patience(xid);
			if (!released)
				set_gates(false);
			released = true;
		}
		ended = strm_wait_xact(xid, until);
	}
	PG_FINALLY();
	{
		strm_wait_aside = wait_aside;
	}
	PG_END_TRY();
	return ended;
}

void
api_gates_resume(void)
{
	if (api_gates_broken())
	{
		strm_spare_attempts();
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("the block had to wait for a transaction")));
	}
	if (released)
		api_gates_take();
}

uint64
api_removal_stamp(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss = NULL;
	int64		id = 0;
	uint64		removed;

	if (db != NULL && key.len <= STREAM_NAME_MAX && !RecoveryInProgress())
		ss = strm_registry_find(db, key.name, key.len, &id);
	if (ss == NULL || !strm_lock(ss, id, LW_SHARED))
		return 0;
	removed = ss->stream.entries_added - ss->stream.length;
	strm_unlock(ss);
	return ((uint64) id << 40) + removed + 1;
}
