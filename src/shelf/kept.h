/*
 * kept.h
 *	  Rows of the shelf that this process has read, for away.c.
 *
 * They are private copies.  Live entries never change; what was removed of a row since is
 * known by marks.  So a copy holds as long as no marks were joined and the last id of
 * the stream was not lowered.
 */
#ifndef STREAM_KEPT_H
#define STREAM_KEPT_H

#include "store/store.h"

/* A row, and the ids up to the next one. */
typedef struct KeptRow
{
	int64		id;				/* SharedStream.id */
	uint32		as_of;			/* how often marks were joined, or the last id lowered, by then */
	StreamId	from;			/* least id that belongs here */
	StreamId	upto;
	uint64		before;			/* place of `from`, */
	uint64		behind;			/* and of the id after `upto` */
	uint8	   *lp;				/* palloc'd; NULL: nothing alive is there */
	Size		bytes;
	uint64		bytes_before;	/* as stored; only valid with lp */
	bool		fits;			/* with the marks */
} KeptRow;

/* The row that has the id; NULL: it was not read.  Valid until the next change here. */
extern KeptRow *kept_at(int64 id, uint32 as_of, StreamId at);

/* Cache a row, replacing all that begin within its range.  Takes ownership of the listpack. */
extern void kept_add(const KeptRow *row);

extern void kept_drop(KeptRow *r);

/* Nothing of the row is alive, nor will be: looks that begin anew pass over all such
 * neighbours at once. */
extern void kept_dead(KeptRow *r);

/* A look has ended: what it has read may go if it is much. */
extern void kept_shrink(void);

extern void kept_clear(void);

#endif							/* STREAM_KEPT_H */
