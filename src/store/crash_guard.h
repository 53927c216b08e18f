/*
 * crash_guard.h
 *	  Counting the crashes that happen while a stream is rebuilt from its stored data.
 */
#ifndef STREAM_CRASH_GUARD_H
#define STREAM_CRASH_GUARD_H

#include "store/store.h"

typedef struct CrashGuard
{
	ErrorContextCallback context;
	const Db   *db;
	int64		stored_id;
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

/* Forget the crashes of dropped streams, whose numbers can be reused, and of other libraries. */
typedef bool (*StreamExists) (int64 stored_id, void *arg);
extern void crash_guard_prune(const Db *db, StreamExists exists, void *arg);

#endif							/* STREAM_CRASH_GUARD_H */
