/*
 * skip.h
 *	  Finding an entry in memory by its position, without visiting the nodes before it.
 */
#ifndef STREAM_VIEW_SKIP_H
#define STREAM_VIEW_SKIP_H

#include "store/store.h"

/*
 * Skips checkpointed nodes between `from` and `below` that together have fewer than *n entries,
 * and subtracts those from *n.  Returns `from`, or the id after the last skipped node.  The caller
 * holds the stream's lock, and walks on from there.
 */
extern StreamId skip_checkpointed(SharedStream *ss, StreamId from, StreamId below, uint64 *n);

#endif							/* STREAM_VIEW_SKIP_H */
