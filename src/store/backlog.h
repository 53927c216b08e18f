/*
 * backlog.h
 *	  The index of a group's entries that wait for their order key.
 *
 * It exists only while entries are waiting, describes merged state only, and may be dropped at
 * any time.  All functions need the stream's exclusive lock.
 */
#ifndef STREAM_BACKLOG_H
#define STREAM_BACKLOG_H

#include "engine/keyindex.h"
#include "store/store.h"

typedef struct Backlog
{
	KeyIndex	index;
	int64		accounted;		/* bytes included in the server-wide total */
	StreamId	removed_upto;	/* no undelivered entry above this has been removed */
	StreamId	sweep_from;		/* where the search for empty gaps continues */

	/* Reads skip a sleeping lane until the pending entry that blocks it changes. */
	LaneSet		asleep;
	Rax			blockers;		/* id -> lane */
	uint64		npending;		/* the group's pending entries after its last operation */
} Backlog;

static inline Backlog *
backlog_of(const GroupShare *g)
{
	return g != NULL && g->backlog != 0 ? STRM_PTR(Backlog, g->backlog) : NULL;
}

/* False: out of memory. */
extern bool backlog_create(GroupShare *g);
extern void backlog_drop(GroupShare *g);

/* Update the server-wide total after the index has changed. */
extern void backlog_account(Backlog *b);
extern KeyScan backlog_begin_scan(Backlog *b, StreamId start);

/* Has the group so many gaps that it must not skip further entries?  A shared lock suffices. */
extern bool backlog_throttled(const StreamGroup *group);

/* Why a group with fair_key or priority_key delivers in id order.  A shared lock suffices. */
extern bool backlog_lacks_gaps(const GroupShare *g, const StreamGroup *group);
extern bool backlog_lacks_index(const GroupShare *g, const StreamGroup *group);

extern void backlog_sleep(Backlog *b, uint32 lane, StreamId blocker);

/* Call before each operation on the group, and before relying on `asleep`. */
extern void backlog_check_pending(GroupShare *g, const StreamGroup *group);

/* The operation has been applied to the group. */
extern void backlog_applied(GroupShare *g, const StreamGroup *group, const Gop *op);

/* The entries lo..hi no longer exist, although their pending records may. */
extern void backlog_removed(GroupShare *g, StreamId lo, StreamId hi);

/* Entries from this id on were merged, perhaps below others. */
extern void backlog_added(SharedStream *ss, GroupShare *g, StreamId first);

#endif							/* STREAM_BACKLOG_H */
