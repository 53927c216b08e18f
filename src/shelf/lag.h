/*
 * lag.h
 *	  Counting the entries that a consumer group has yet to deliver, evicted ones included.
 *
 * Applying a change set reads no segment rows, so it can leave a lag uncounted (engine/group.h).
 * The merged_* functions run under the stream's lock, in the retry loop that away.h describes.
 */
#ifndef STREAM_SHELF_LAG_H
#define STREAM_SHELF_LAG_H

#include "shelf/away.h"

/* Committed entries in lo..hi that the group has yet to deliver. */
extern uint64 merged_undelivered(SharedStream *ss, const StreamGroup *g, StreamId lo, StreamId hi);

/* Count the lag if it is uncounted, and date the loss that this shows.  Lock held exclusive. */
extern void merged_count_lag(SharedStream *ss, StreamGroup *g);

/*
 * Call this first, with the lock held exclusive.  If merged_count_lag would take long, it does one
 * step of that work, releases the lock and returns true.  *steps is 0 at first.
 */
extern bool away_lag_step(SharedStream *ss, StreamGroup *g, uint64 *steps);

/* Does the lag of each group agree with the rows and nodes?  NULL, or what is wrong. */
extern const char *merged_check_lags(SharedStream *ss);

/* What is about to happen to a stream's groups. */
typedef enum LagUse
{
	LAG_READ,					/* no trim and no move; an upper bound is enough */
	LAG_RETENTION,				/* a trim whose losses stream.health reports */
	LAG_PURGE,					/* a trim whose losses it does not report */
	LAG_EXACT					/* a move, a checkpoint or a view */
} LagUse;

/* Must any lag be counted first?  No lock held. */
extern bool away_lags_needed(SharedStream *ss, int64 id, LagUse use);

/* Count those lags.  No lock held.  Where rows are corrupt, they stay uncounted. */
extern void away_count_lags(SharedStream *ss, int64 id, LagUse use);

#endif							/* STREAM_SHELF_LAG_H */
