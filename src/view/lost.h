/*
 * lost.h
 *	  Removing entries that the snapshot sees, but that others have removed first.
 *
 * This matters only above READ COMMITTED, and the functions do nothing below.  A DELETE raises
 * 40001 there, as on a table.  So do xtrim, xdel and xdrop once the transaction has scanned the
 * stream, or two archivers would copy the same entries.  Before that they succeed, and the entries
 * are hidden from the transaction's later statements.  All of them, and xrename, raise 40001 if the
 * stream itself has been dropped or renamed.
 *
 * No lock is held, and the snapshot is the active one.
 */
#ifndef STREAM_LOST_H
#define STREAM_LOST_H

#include "view/view.h"

/* The transaction reads entries of this stream, if there is one. */
extern void lost_note_scan(const Target *t);

/* After opening a stream for a removal: 40001 if the snapshot's has been dropped or renamed. */
extern void lost_check_name(const Target *t, bool found);

/* After the removal, which may have waited for that.  `opened` is the target from before it. */
extern void lost_check_moved(const Target *opened);

/* Before xdrop or xrename: opens *t for lost_check_name.  True if it needs the later checks too. */
extern bool lost_open(Db *db, const char *name, uint32 len, Target *t);
extern void lost_after_drop(const Target *opened);

/* After a DELETE of these ids: 40001 if others have removed any. */
extern void lost_refuse(const Target *t, Snapshot snap, IdRange ids);

/* After xdel.  results[i] is negative if it has not found ids[i]. */
extern void lost_after_delete(const Target *t, const StreamId *ids, const int32 *results, int n);

/* After xtrim.  `from` is the transaction's trim bound before it. */
extern void lost_after_trim_to(Target *t, StreamId from, StreamId minid);
extern void lost_after_trim_length(Target *t, StreamId from, uint64 maxlen);

/* After TRUNCATE, which does not fail on a table either. */
extern void lost_after_truncate(Target *t);

/* May the transaction have hidden entries?  Parallel workers do not know them. */
extern bool lost_hides_any(void);

/* Deletes those from a copy of a node. */
extern void lost_drop_hidden(const Target *t, Snapshot snap, uint8 *lp, StreamId master);

#endif							/* STREAM_LOST_H */
