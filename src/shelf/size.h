/*
 * size.h
 *	  Where a stream must be trimmed to fit its maxbytes.
 */
#ifndef STREAM_SIZE_H
#define STREAM_SIZE_H

#include "store/store.h"

/*
 * The highest node boundary that leaves at least maxbytes of committed entries above it, or 0-0
 * if there is nothing to trim.  May read the shelf, so no lock may be held.
 */
extern StreamId maxbytes_bound(SharedStream *ss, int64 id, uint64 maxbytes);

#endif							/* STREAM_SIZE_H */
