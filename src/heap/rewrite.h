/*
 * rewrite.h
 *	  Reading a table that may have been rewritten since the snapshot was taken.
 *
 * ALTER TABLE, REPACK (CONCURRENTLY) and pg_squeeze insert all rows anew, so the table looks empty
 * to older snapshots.  The server locks a statement's tables before it takes the snapshot, but it
 * does not know which ones our functions will open.  So a reader must do one of these:
 *
 *	- use SnapshotSelf or a dirty snapshot, if test/checks/check-layers.sh allows that;
 *	- lock the table, and then take a new snapshot, as latest.h does;
 *	- pass its snapshot through one of the functions below, with the table locked.
 */
#ifndef STREAM_REWRITE_H
#define STREAM_REWRITE_H

#include "utils/relcache.h"
#include "utils/snapshot.h"

/* Can a rewrite have removed rows from the view of this MVCC snapshot? */
extern bool rewrite_hides_rows(Relation rel, Snapshot snapshot);

/*
 * Register and return the snapshot, or a new one if a rewrite hides rows from it.  A transaction
 * that must keep its snapshot gets 40001 instead.  Rows under a new snapshot can be newer than what
 * the caller has read elsewhere.
 */
extern Snapshot rewrite_safe_snapshot(Relation rel, Snapshot snapshot);

/*
 * For results that must come from one snapshot: lock the table until the transaction ends, and
 * raise 40001 if a rewrite hides rows from the active snapshot.  A missing table is ignored.
 */
extern void rewrite_check(Oid table);

#endif							/* STREAM_REWRITE_H */
