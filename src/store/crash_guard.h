/*
 * crash_guard.h
 *	  Counting the crashes that happen while a stream is rebuilt from its stored data.
 */
#ifndef STREAM_CRASH_GUARD_H
#define STREAM_CRASH_GUARD_H

#include "access/xlogdefs.h"

#include "store/store.h"

typedef struct CrashGuard
{
	ErrorContextCallback context;
	const Db   *db;
	int64		stored_id;
	XLogRecPtr	replayed;		/* on a standby: the rows being read are no later than this */
} CrashGuard;

/* In the postmaster, when it loads the library. */
extern void crash_guard_init(void);

/*
 * A crash between these calls counts against the stream.  An error also ends the guard.  Both may
 * be called in a critical section.  `step` is the prefix of a test point.
 */
extern void crash_guard_begin(CrashGuard *guard, const SharedStream *ss);
extern void crash_guard_end(CrashGuard *guard, const char *step);

/* The rest is for streams of the current database. */

/* Has it crashed the server too often to be read again? */
extern bool crash_guard_tripped(const Db *db, int64 stored_id);

/* If so, mark it as corrupt, log that and return true.  Takes its lock. */
extern bool crash_guard_refuse(SharedStream *ss);

/* Within ereport: the detail and the hint for such a stream. */
extern int	crash_guard_errhint(const Db *db, int64 stored_id);

/*
 * Forget the crashes of streams that have loaded since.  The load has read all rows up to
 * `replayed`, which is PG_UINT64_MAX on a primary.
 */
extern void crash_guard_forgive(Db *db, XLogRecPtr replayed);

/* Forget the crashes of dropped streams, whose numbers can be reused, and of other libraries. */
typedef bool (*StreamExists) (int64 stored_id, void *arg);
extern void crash_guard_prune(const Db *db, StreamExists exists, void *arg);

#endif							/* STREAM_CRASH_GUARD_H */
