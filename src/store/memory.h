/*
 * memory.h
 *	  What occupies shared memory, and how a process gets some of it back.
 *
 * All of these lock streams one after the other: the caller must hold no lightweight lock.
 */
#ifndef STREAM_MEMORY_H
#define STREAM_MEMORY_H

#include "nodes/pg_list.h"

#include "store/store.h"

/* --- usage.c --- */

/* Bytes of all databases, by what it takes to free them. */
typedef struct MemoryUsage
{
	uint64		savable;		/* a checkpoint: full nodes, and tombstones to be merged */
	uint64		tails;			/* a checkpoint that also saves partly filled nodes */
	uint64		held;			/* the end of an open transaction */
	uint64		most_held;		/* in one stream, */
	int			holder;			/* by the process with this PID */
	uint64		streams;		/* counts from here on */
	uint64		free_slots;		/* of dropped streams; only new streams can use them */
	uint64		pending;
	uint64		tombstones;
	uint64		idempotency_keys;
	List	   *databases;		/* each Db with savable bytes or tails; the caller frees it */
} MemoryUsage;

/* Visits every stream and every node in memory. */
extern void strm_memory_usage(MemoryUsage *usage);

/* Raise 53200 and name the cause.  needed: by the caller's transaction; 0 if little. */
pg_noreturn extern void strm_raise_full_for(uint64 needed);

/* --- leave.c --- */

/* Bytes of free pages, without the reserve and what commits have reserved. */
extern uint64 strm_memory_free(void);

/* Evict at least this much more, if possible.  False: nothing could be evicted. */
extern bool strm_evict(uint64 bytes);

/* Evict all saved nodes of one stream. */
extern void strm_evict_stream(const StreamRef *ref);

/* --- reclaim.c --- */

extern int	strm_fold_size;		/* stream.fold_size in kB; 0: no automatic checkpoints */

/* The state of one retry loop.  Starts zeroed. */
typedef struct Reclaim
{
	uint64		threshold;		/* do not wait for checkpoints that free no more than this */
	TimestampTz deadline;
	TimestampTz next_request;
	bool		exhausted;
	bool		timed_out;
} Reclaim;

/*
 * An allocation of about `bytes` has failed: evict, or wait briefly for checkpoints.  Returns
 * whether another attempt is worthwhile.
 *
 *		while (!allocate())
 *			if (!strm_reclaim(&reclaim, bytes))
 *				strm_raise_full();
 */
extern bool strm_reclaim(Reclaim *reclaim, uint64 bytes);

/* Make room ahead of allocations that cannot be retried.  They may still fail. */
extern void strm_make_room(uint64 bytes);

/* Backpressure, before a transaction reserves its first id. */
extern void strm_throttle(void);

static inline uint64
strm_memory_size(void)
{
	return (uint64) strm_memory_mb * 1024 * 1024;
}

#endif							/* STREAM_MEMORY_H */
