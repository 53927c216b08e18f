/*
 * wake.h
 *	  Waking the readers in line.
 */
#ifndef STREAM_WAKE_H
#define STREAM_WAKE_H

#include "store/registry.h"

/* latch.c: the processes to wake */
extern void strm_wake_init(void);	/* lets this process defer its wake-ups */
extern void strm_wake_proc(int procno);
extern void strm_wake_latches(void);	/* no lock held */

/* Sets no latch until the transaction has been cleaned up.  Cannot fail. */
extern void strm_wake_after_transaction(void);

/* wake.c: note which readers in line at ss, or at the database, are to be
 * woken.  strm_wake_flush, called with no lock held, sets their latches. */
extern void strm_wake_note(SharedStream *ss);
extern void strm_wake_readers_all(SharedStream *ss);	/* but for those of groups */
extern void strm_wake_note_db(Db *db);
extern void strm_wake_note_db_locked(Db *db);	/* the registry lock is held */
extern void strm_wake_flush(void);

/* group_line.c: the same for readers in line for groups; strm_wake_note does
 * the first. */
extern void strm_wake_groups(SharedStream *ss);
extern void strm_wake_groups_all(SharedStream *ss);

#endif							/* STREAM_WAKE_H */
