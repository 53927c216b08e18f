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

#include "store/row_cache.h"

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
