/*
 * stale.h
 *	  Whether a statement's snapshot misses changes to a table that the active snapshot sees.
 */
#ifndef STREAM_STALE_H
#define STREAM_STALE_H

#include "utils/snapshot.h"

/* In rising order of severity. */
typedef enum Staleness
{
	STALE_NO,
	STALE_UNKNOWN,
	STALE_YES
} Staleness;

/* Has the table gained a partition or inheritance child?  A plan lists only those that it knew. */
extern Staleness children_staleness(Oid table, Snapshot old);

/* That, or a change of its own rows.  Reads at most *pages of the table, and subtracts them. */
extern Staleness table_staleness(Oid table, Snapshot old, int *pages);

#endif							/* STREAM_STALE_H */
