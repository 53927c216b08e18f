/*
 * removals.h
 *	  What a stream remembers of its removals, so that a scan can tell if it has missed any.
 *
 * A scan cannot keep the entries that it needs, because an idle cursor would pin shared memory.
 * The record is not stored, since no scan survives a restart.  view/watch.h reads it.
 */
#ifndef STREAM_REMOVALS_H
#define STREAM_REMOVALS_H

#include "utils/snapshot.h"

#include "engine/stream.h"

#define REMOVALS_KEPT	4

/* The explicit removals of one transaction (xact/explicit.h), or of several. */
typedef struct ExplicitRemoval
{
	StreamId	lo;
	StreamId	hi;
	uint64		xid;			/* the greatest, as a full xid; 0: every snapshot sees it */
	uint64		min_xid;		/* the least that a snapshot can miss although it sees `xid` */
	uint64		next_xid;		/* when the last one was applied */
	uint64		number;			/* RemovalTotals.nexplicit after the last one */
	uint64		wide_number;	/* after the last one of more than one id, or 0 */
} ExplicitRemoval;

/* Running totals, which a scan compares between its batches. */
typedef struct RemovalTotals
{
	uint64		nexplicit;
	uint64		trimmed;		/* entries that trims of any kind have removed */
	StreamId	trimmed_to;		/* they all lay below this id */
} RemovalTotals;

typedef struct Removals
{
	RemovalTotals totals;
	ExplicitRemoval last[REMOVALS_KEPT];	/* newest first; each may have absorbed earlier ones */
} Removals;

/* These cannot fail.  The stream's lock is held exclusively. */
extern void removals_note_explicit(Removals *r, TransactionId xid, StreamId lo, StreamId hi);
extern void removals_note_trim(Removals *r, StreamId bound, uint64 entries);

/* On a standby, a rebuilt stream replaces the old one, and may bring trims with it. */
extern void removals_note_rebuild(Removals *r, const Stream *old, const Stream *rebuilt);

/* Does the snapshot see all of its transactions?  No lock held. */
extern bool removal_is_seen(const ExplicitRemoval *removal, Snapshot snap);

#endif							/* STREAM_REMOVALS_H */
