/*
 * xact.h
 *	  What the running transaction has done to streams, and its end.
 *
 * Model (after async.c of the server)
 *	1. An operation is decided at the call and put on the list of the stream's
 *	   Pend (pend.h).  The list is private to this backend.  What others must
 *	   respect meanwhile is registered in shared memory, as the transaction's
 *	   Part in the stream.  The list is the only truth about the open
 *	   transaction.
 *	2. A subtransaction that commits hands its operations to its parent.  One
 *	   that aborts cuts them off the end of the lists, and what they had
 *	   registered is taken back.
 *	3. At pre-commit the lists become change sets: memory for their merge is
 *	   set aside, rows are written, a number is taken, the sets are queued.
 *	   Any of that may fail, and then the transaction aborts.
 *	4. At commit one store makes the sets effective.  Merging and waking are the
 *	   last things done.  At abort the same with the opposite sign.
 *	5. PREPARE TRANSACTION leaves the sets in shared memory (prepare.h).
 *
 * What the transaction sees is worked out from its lists by src/view; what a
 * command puts on them is decided by src/command.
 *
 * Locking: nothing here holds a lightweight lock when it can raise an error.
 */
#ifndef STREAM_XACT_H
#define STREAM_XACT_H

#include "access/xact.h"

#include "store/store.h"

struct Pend;

/* --- use.c --- */

/* Entry of every SQL function: memory there, database loaded.
 * `command` names the function in errors; write: refused in read-only
 * transactions.  55000, 0A000, 25006. */
extern Db  *strm_use(const char *command, bool write);

/* The database as strm_use gave it last, or NULL; raises nothing. */
extern Db  *strm_db_loaded(void);

/* Has what the transaction's lists build on been forgotten?  Then 55000.  At
 * pre-commit the sequencer is held for the question. */
extern bool strm_is_forgotten(const Db *db);
pg_noreturn extern void strm_raise_forgotten(void);

/* --- permission.c --- */

/* Kinds of changes of a stream's rights. */
typedef enum GrantKind
{
	GRANT_GIVE,
	GRANT_TAKE,
	GRANT_OWNER					/* role is the new owner */
} GrantKind;

/* Has the role the privileges `need` by these rights?  May raise. */
extern bool strm_allowed(Oid role, const Rights *r, uint32 need);

/* Carry out on a copy of a stream's rights what this transaction changes. */
extern void pend_rights(const struct Pend *p, Rights *r);

/* At pre-commit, once it is settled which transaction makes the stream: the
 * rights it is to have, in p->rights, and their rows.  Writes the catalog row
 * if p->create, its new name if p->new_name. */
extern void strm_settle_rights(struct Pend *p);

/* --- names.c: what names mean to this transaction --- */

/* A name leads elsewhere from here on, for this transaction. */
typedef struct NameChange
{
	struct Pend *holder;		/* of the place that the registry leads to */
	int64		id;				/* of the stream it leads to; 0: nowhere */
	uint64		clock;			/* pend_clock() after it */
	SubTransactionId sub;
	int			before;			/* the next older of its hash, if there is an index */
	uint32		hash;
	uint32		len;
	const char *name;
} NameChange;

/* The newest change of the name; NULL: it means what the registry says. */
extern const NameChange *names_find(const char *name, uint32 len);

/* Was its stream dropped or renamed at this value of pend_clock(), or later? */
extern bool names_left_since(const char *name, uint32 len, uint64 since);

/* The change that gave stream `id` its current name; NULL: there is none. */
extern const NameChange *names_of_stream(int64 id);

/* The name leads to stream `id` from here on, 0: nowhere.  May raise. */
extern void names_change(const char *name, uint32 len, struct Pend *holder, int64 id);

/* The stream of p has this name no longer.  May raise. */
extern void names_leave(const char *name, uint32 len, struct Pend *p);

extern void names_sub_commit(SubTransactionId sub, SubTransactionId parent);
extern void names_sub_abort(SubTransactionId sub);
extern void names_forget(void);
extern void names_settle(void); /* at pre-commit: heirs and new names of all Pends */

/* --- limit.c --- */

/* Wait for the end of a transaction, as for a row; until: no longer than that
 * (0: as long as it takes).  False: the time was over before.  40P01,
 * 55P03. */
extern bool strm_wait_xact(TransactionId xid, TimestampTz until);

/* --- subxact.c --- */

/* Do work(arg) in a subtransaction.  NULL: it is done; else its error, and all
 * that it did is rolled back.  ReThrowError() passes the error on. */
extern ErrorData *strm_try(void (*work) (void *arg), void *arg);

/* --- commit.c: callbacks --- */

extern void strm_xact_init(void);	/* from _PG_init */
extern void commit_at_xact(XactEvent event);
extern void commit_at_subxact(SubXactEvent event, SubTransactionId sub, SubTransactionId parent);
extern void strm_check_sealed(void);	/* 55000 after pre-commit */

/* --- lifecycle.c: drops of the extension and of databases, and the like --- */

extern void strm_lifecycle_loaded(Db *db);	/* from tables that this transaction has made */
extern void strm_lifecycle_due(TimestampTz due);	/* a delayed entry is due then */
extern void strm_lifecycle_finish(bool committed);
extern bool strm_lifecycle_pending(void);	/* would its end unload streams? */
extern bool strm_lifecycle_delays(void);	/* may it have changed delayed entries? */
extern void strm_lifecycle_sub_commit(SubTransactionId sub, SubTransactionId parent);
extern void strm_lifecycle_sub_abort(SubTransactionId sub);

#endif							/* STREAM_XACT_H */
