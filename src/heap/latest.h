/*
 * latest.h
 *	  Scanning the latest committed rows of a table, and all of this transaction's own.
 *
 * SnapshotSelf and dirty snapshots judge each row when they come to it.  If a transaction commits
 * during the scan, they can see only some of its changes, and so both versions of an updated row or
 * neither.  This scan judges all rows as of its start.  Like them, and unlike a scan with an MVCC
 * snapshot, it takes no predicate locks.
 */
#ifndef STREAM_HEAP_LATEST_H
#define STREAM_HEAP_LATEST_H

#include "access/genam.h"

typedef struct LatestScan
{
	SysScanDesc versions;		/* returns every version of a row */
	Snapshot	snapshot;		/* decides which of them count */
} LatestScan;

/* The table must be locked, so that no rewrite can hide its rows.  The index may be InvalidOid. */
extern LatestScan latest_begin(Relation rel, Oid index, int nkeys, ScanKey keys);

/* NULL at the end. */
extern HeapTuple latest_next(const LatestScan *scan);
extern void latest_end(const LatestScan *scan);

/* The registered snapshot of such a scan, for one that needs another order. */
extern Snapshot latest_snapshot(Relation rel);

#endif							/* STREAM_HEAP_LATEST_H */
