/*
 * prepared.h
 *	  Prepared transactions: their change sets in shared memory, and waiting for them.
 *
 * PREPARE TRANSACTION builds the change sets but takes no number.  They move, with their Parts,
 * from the backend to an element of one server-wide list, so ids stay reserved and deliveries in
 * flight.  After COMMIT PREPARED, an ordinary transaction "finishes" the element: it numbers the
 * sets and writes them to the journal (xact/finish.c).
 *
 *		BUILDING -> IN_DOUBT -> COMMITTED <-> FINISHING -> applied
 *						 |			 ^
 *						 |			 `-> APPLYING
 *						 `-> rolled back: released
 *
 * If the finish fails or is late, as on a full disk, any process numbers and applies the sets
 * without writing anything, so that readers can go on.  The element is then *unjournaled* until
 * it is finished.  A restart would apply it after the whole journal, so nothing that builds on it
 * may be stored before: neither a change to its streams, nor their states.
 *
 * A BUILDING, APPLYING or FINISHING element belongs to one process, and only that process frees it.
 *
 * The list's lock can be taken under any other, and nothing is locked under it.  Unless they say
 * otherwise, these functions must be called without a lightweight lock.
 */
#ifndef STREAM_PREPARED_H
#define STREAM_PREPARED_H

#include "access/transam.h"

#include "store/store.h"

typedef enum PreparedState
{
	PREPARED_BUILDING,			/* by PREPARE TRANSACTION, or by the loader */
	PREPARED_IN_DOUBT,			/* or ended, and nobody has noticed */
	PREPARED_COMMITTED,
	PREPARED_APPLYING,
	PREPARED_FINISHING
} PreparedState;

typedef struct PreparedSet
{
	EngHandle	stream;			/* SharedStream; the set's Part keeps it */
	int64		stream_id;		/* SharedStream.id */
	EngHandle	set;			/* ChangeSet; freed when it is applied */
} PreparedSet;

/* What the creator of an element knows. */
typedef struct PreparedInfo
{
	int64		key;			/* of its rows in stream.prepared: the xid it was prepared with */
	TransactionId xid;			/* RESTORED_XID if the rows came from another server */
	uint32		gid_hash;		/* 0: not known */
	bool		delays;			/* may have changed delayed entries */
} PreparedInfo;

/* Has committed, and every snapshot sees it. */
#define RESTORED_XID	FrozenTransactionId

typedef struct Prepared
{
	/* constant */
	EngHandle	self;
	EngHandle	db;
	EngHandle	tx;				/* TxRecord of the sets; the element has a reference */
	uint64		serial;			/* never used twice */
	PreparedInfo info;

	/* protected by the list's lock */
	EngHandle	next;
	PreparedState state;
	TimestampTz committed_at;	/* when its commit was noticed; monotonic */
	bool		overdue;		/* the committing session has not finished it; anyone may */
	bool		failed;			/* an attempt to finish it has aborted */
	uint64		number;			/* under which its sets were applied; 0: it is not unjournaled */
	bool		discarded;		/* the database was unloaded; its owner must free it */
	TransactionId finisher;		/* if FINISHING */

	/* its owner's; anyone may read the stream ids once it is unjournaled */
	int32		npieces;		/* rows in stream.prepared */
	bool		journaled;		/* it has a payload for the journal, not just delayed entries */
	bool		queued;
	int			nsets;
	int			max_sets;
	PreparedSet sets[FLEXIBLE_ARRAY_MEMBER];
} Prepared;

typedef struct PreparedList
{
	EngHandle	first;			/* oldest first */
	uint32		length;
	uint64		last_serial;
	bool		watched;		/* the launcher is polling */
	pg_atomic_uint32 unjournaled;	/* how many elements are; read without the lock */
} PreparedList;

extern PreparedList *strm_prepared_list(void);	/* shmem.c */
extern LWLock *strm_prepared_lock(void);

/* --- building --- */

/* A BUILDING element with room for this many sets.  53200. */
extern Prepared *strm_prepared_create(Db *db, const PreparedInfo *info, int max_sets);

/* It takes over a set that is not queued, and the set's Part.  Stream lock held exclusive. */
extern void strm_prepared_adopt(Prepared *pr, SharedStream *ss, EngHandle set);

/* After a promotion: the standby has applied the element's set to this stream.  Locks it. */
extern void strm_prepared_adopt_applied(Prepared *pr, SharedStream *ss, uint64 number);

/* The owner gives it up: to wait for its outcome, or for good.  Neither can fail. */
extern void strm_prepared_publish(Prepared *pr);
extern void strm_prepared_drop(Prepared *pr, SetEnd end);

/* The streams of a catalog, or of any catalog (InvalidOid), are unloaded.  Cannot fail. */
extern void strm_prepared_discard(Oid dboid, Oid catalog);

/* Is a transaction of this server writing to the stream?  Stream lock held. */
extern bool strm_has_writers(const SharedStream *ss);

/* --- finishing --- */

/*
 * Release this database's transactions that were rolled back.  Return the serial numbers of those
 * that are to be finished: the overdue ones, and those with this gid.  palloc'd.
 */
#define PREPARED_NO_GID		0
#define PREPARED_ANY_GID	2	/* hashes are odd */
extern int	strm_prepared_to_finish(uint32 gid_hash, uint64 **serials);

/* Leave it to a background worker. */
extern void strm_prepared_defer(uint64 serial);

/* The current transaction will finish it.  NULL: another has, or without `wait`, is doing so. */
extern Prepared *strm_prepared_claim(uint64 serial, bool wait);

/* Returns its journal number, and queues its sets unless they were applied.  55000: unloaded. */
extern uint64 strm_prepared_queue(Prepared *pr);

/* That transaction has ended.  If it aborted, the element is COMMITTED again.  Cannot fail. */
extern void strm_prepared_finished(Prepared *pr, bool committed);

/* --- unjournaled elements --- */

/* Says whether a stream, by SharedStream.id, is of interest.  Runs under the list's lock. */
typedef bool (*StreamFilter) (int64 stream_id, const void *arg);

/*
 * The serial number of the first one after `serial` that has changed such a stream; 0: none has.
 * May be called under a stream's lock.
 */
extern uint64 strm_prepared_unjournaled(uint64 serial, StreamFilter filter, const void *arg);

/* Wait until another process has finished it.  55P03. */
extern void strm_prepared_wait_journaled(uint64 serial);

/* --- the launcher --- */

/* Notice transactions that have ended.  True: call again in PREPARED_POLL_MS. */
extern bool strm_prepared_poll(void);

#define PREPARED_POLL_MS	50

#endif							/* STREAM_PREPARED_H */
