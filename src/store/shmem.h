/*
 * shmem.h
 *	  The shared memory itself, and what belongs to no stream.
 */
#ifndef STREAM_SHMEM_H
#define STREAM_SHMEM_H

#include "compat.h"
#include "port/atomics.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "engine/group.h"
#include "engine/stream.h"
#include "invariant.h"

/* The place of one stream: shared_stream.h. */
typedef struct SharedStream SharedStream;

/* --- per-process access --- */

extern Arena StrmArena;			/* the arena as this process sees it */
extern int	strm_memory_mb;

#define STRM_PTR(type, handle) ((type *) arena_ptr(&StrmArena, (handle)))

/* shmem.c */
extern void strm_shmem_init(void);	/* from _PG_init: request and hooks */
extern bool strm_shmem_ready(void);
extern void strm_lwlock_init(LWLock *lock);
extern LWLock *strm_registry_lock(void);
extern LWLock *strm_listen_lock(void);
extern pg_atomic_uint64 *strm_backlog_bytes(void);	/* of all indexes in backlog.h */
extern pg_atomic_uint64 *strm_rebuilt_bytes(void);	/* of all processes, in view/rebuilt.h */

/* usage.c: 53200.  No lightweight lock may be held. */
pg_noreturn extern void strm_raise_full(void);
extern bool strm_was_full;		/* it was raised; reset by the caller that wants to know */

/* clock.c: the time of groups, in ms since 1970 */
extern uint64 strm_now_ms(void);
extern uint64 strm_monotonic_us(void);	/* CLOCK_MONOTONIC itself */
extern uint64 strm_clock_at(uint64 monotonic_us);	/* the time of groups then, rounded up */
extern void strm_clock_passed(uint64 ms);	/* this time has been: now is no earlier */
extern uint64 strm_server_ms(void); /* the server's clock, which may be set back */
extern uint64 strm_clock_ahead(void);	/* how far it is ahead of the server's clock */
extern uint64 strm_clock_shown(uint64 ms);	/* a time of it by the server's clock */

/* testpoint.c */
extern char *strm_test_point;
extern void strm_test_point_hit(const char *name);
extern void strm_test_point_unlocked(void); /* a stream's lock has been released */
extern bool strm_test_point_is(const char *name);
#define TEST_POINT(name) \
	do { \
		if (unlikely(strm_test_point != NULL && strm_test_point[0] != '\0')) \
			strm_test_point_hit(name); \
	} while (0)

#endif							/* STREAM_SHMEM_H */
