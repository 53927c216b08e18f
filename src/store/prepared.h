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
 *						 `-> rolled back: released
 *
 * A BUILDING or FINISHING element belongs to one process, and only that process frees it.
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
	PREPARED_FINISHING
} PreparedState;

typedef struct PreparedSet
{
	EngHandle	stream;			/* SharedStream; the set's Part keeps it */
	EngHandle	set;			/* ChangeSet */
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
	TimestampTz committed_at;	/* when its commit was noticed */
	bool		overdue;		/* the committing session has not finished it; anyone may */
	bool		discarded;		/* the database was unloaded; its owner must free it */
	TransactionId finisher;		/* if FINISHING */

	/* its owner's */
	int32		npieces;		/* rows in stream.prepared */
	bool		journaled;		/* it has a payload for the journal, not just delayed entries */
	bool		queued;
	int			nsets;
	PreparedSet sets[FLEXIBLE_ARRAY_MEMBER];
} Prepared;

typedef struct PreparedList
{
	EngHandle	first;			/* oldest first */
	uint32		length;
	uint64		last_serial;
	bool		watched;		/* the launcher is polling */
} PreparedList;

extern PreparedList *strm_prepared_list(void);	/* shmem.c */
extern LWLock *strm_prepared_lock(void);

/* --- building --- */

/* A BUILDING element with room for this many sets.  53200. */
extern Prepared *strm_prepared_create(Db *db, const PreparedInfo *info, int max_sets);

/* It takes over a set that is not queued, and the set's Part.  Stream lock held exclusive. */
extern void strm_prepared_adopt(Prepared *pr, SharedStream *ss, EngHandle set);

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

/* The current transaction will finish it.  NULL: another does, or has. */
extern Prepared *strm_prepared_claim(uint64 serial);

/* Number its sets and queue them.  55000 if the database was unloaded meanwhile. */
extern uint64 strm_prepared_queue(Prepared *pr);

/* That transaction has ended.  If it aborted, the element is COMMITTED again.  Cannot fail. */
extern void strm_prepared_finished(Prepared *pr, bool committed);

/* For the launcher: notice transactions that have ended.  True: call again in PREPARED_POLL_MS. */
extern bool strm_prepared_poll(void);

#define PREPARED_POLL_MS	50

#endif							/* STREAM_PREPARED_H */
