/*
 * row_cache.h
 *	  Evicted rows that are back in shared memory while a group works through them by key.
 *
 * With fair_key or priority_key, each tenant is at its own place in the backlog.  So a group
 * needs up to a row for each tenant, takes one job from it in each round, and any consumer may get
 * that job.  A backend's own cache (shelf/kept.h) is neither large enough for this nor shared.
 *
 * A row stays until it has not served a job for a long time.  The whole cache goes with the group's
 * index (backlog.h), and whenever its stream is evicted (leave.c).
 *
 * All functions need the stream's lock, exclusive for changes.  None raises an error.
 */
#ifndef STREAM_ROW_CACHE_H
#define STREAM_ROW_CACHE_H

#include "store/store.h"

/* A row of the shelf, and the ids up to the next one. */
typedef struct KeptRow
{
	int64		id;				/* SharedStream.id */
	uint32		as_of;			/* how often marks were joined, or the last id lowered, by then */
	StreamId	from;			/* least id that belongs here */
	StreamId	upto;
	uint64		before;			/* place of `from`, */
	uint64		behind;			/* and of the id after `upto` */
	uint8	   *lp;				/* NULL: nothing alive is there */
	Size		bytes;
	uint64		bytes_before;	/* as stored; only valid with lp */
	bool		fits;			/* with the marks */
	uint8		misfits;		/* earlier copies of this row that did not fit */
} KeptRow;

/* Find the row that has this id.  row->lp is valid until the cache changes or the lock goes. */
extern bool row_cache_get(const SharedStream *ss, uint32 as_of, StreamId at, KeptRow *row);

/* The group has started the job with this id.  False: its row is not in the cache. */
extern bool row_cache_use(GroupShare *g, uint32 as_of, StreamId at);

/* Copy a row that fits into the cache, if there is memory to spare.  The group has an index. */
extern void row_cache_add(GroupShare *g, const KeptRow *row);

/* Returns the number of rows. */
extern uint32 row_cache_drop(SharedStream *ss);

/* The group's index is dropped.  The cache goes too, unless another group has used it since. */
extern void row_cache_leave(const GroupShare *g);

extern uint64 row_cache_bytes(const SharedStream *ss);

#endif							/* STREAM_ROW_CACHE_H */
