/*
 * recent.h
 *	  The transactions in the ring of recent appends.  shared_stream.h has the rest of recent.c.
 */
#ifndef STREAM_RECENT_H
#define STREAM_RECENT_H

#include "utils/snapshot.h"

/*
 * Visits each transaction that had appended to a stream when SharedStream.recent was `link`, and
 * that the snapshot does not see.  Returns false if the ring may have forgotten some.  No lock is
 * needed, and `visit` may raise an error.
 */
[[nodiscard]]
extern bool strm_recent_writers(uint64 link, Snapshot snap, void (*visit) (TransactionId, void *),
								void *arg);

#endif							/* STREAM_RECENT_H */
