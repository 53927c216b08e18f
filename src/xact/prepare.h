/*
 * prepare.h
 *	  PREPARE TRANSACTION and COMMIT PREPARED.  store/prepared.h has the model.
 */
#ifndef STREAM_XACT_PREPARE_H
#define STREAM_XACT_PREPARE_H

#include "access/xact.h"

#include "load/load_prepared.h"

/* --- prepare.c: the preparing session --- */

extern uint32 strm_gid_hash(const char *gid);	/* always odd */
extern void strm_prepare_note_gid(const char *gid);

/* Call steps(XACT_EVENT_PRE_PREPARE) with a limit on each wait for a lock (55P03). */
extern void strm_prepare_with_timeout(void (*steps) (XactEvent event));

/*
 * Wait for the end of a transaction that is creating the stream (55P03).  If it rolls back, another
 * may take its place, so all calls for one stream share *deadline, which must start as 0.
 */
extern void strm_prepare_wait_creator(const SharedStream *ss, TransactionId xid,
									  TimestampTz *deadline);

/* Check that the transaction can be prepared (0A000).  NULL: it leaves nothing to streams. */
extern Prepared *strm_prepare_begin(PreparedWriter *writer);

/* The transaction is prepared, and hands over its change sets; or it has aborted. */
extern void strm_prepare_end(bool prepared);

/* --- finish.c: moving a committed transaction to the journal --- */

/* The current transaction does so, unless another is faster.  It must commit right away. */
extern void strm_finish(uint64 serial);

/*
 * At pre-commit: finish the unjournaled transactions that this one builds on.  A transaction that
 * is being prepared may never commit, so it waits for others to do so (55P03).  Call them after
 * the holders are named: a standby must get a row before any change set that omits its holder.
 */
extern void strm_finish_unjournaled(void);
extern void strm_finish_wait_unjournaled(void);

/* From the commit and abort callbacks. */
extern void strm_finish_end(bool committed);

/* After COMMIT or ROLLBACK PREPARED.  Runs transactions of its own, and only warns of errors. */
extern void strm_finish_after(const char *gid);

/* --- recover.c: the loader --- */

extern void strm_recover_prepared(Loader *ld, const StoredPrepared *stored);

#endif							/* STREAM_XACT_PREPARE_H */
