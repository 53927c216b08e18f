/*
 * gone.h
 *	  The runs among a transaction's deletions.  engine/stream.h has the rules for a run.
 */
#ifndef STREAM_XACT_GONE_H
#define STREAM_XACT_GONE_H

#include "xact/pend.h"

/* Does a run begin at Pend.dels[i]?  Then it also takes the next element. */
static inline bool
pend_run_at(const Pend *p, int i, Mark *run)
{
	const Deletion *ends = &p->dels[i];

	if ((ends[0].flags & STREAM_DEL_FIRST) == 0)
		return false;
	*run = (Mark) {ends[0].id, ends[1].id, stream_del_entries(ends[1].flags)};
	return true;
}

extern bool pend_has_runs(const Pend *p);

/*
 * The first id from this one on that the transaction has deleted, if only for its pending records;
 * or STREAMID_MAX.
 */
extern StreamId pend_next_deleted(const Pend *p, StreamId from);

/* As pend_delete_merged, for a run of a trim.  It counts as two deletions. */
extern bool pend_delete_run(Pend *p, const Mark *run);

/*
 * Before PREPARE, replace the runs that are not checkpointed with single deletions.  After a
 * restart, their entries could lie in two nodes.  No lock held; 53200.
 */
extern void pend_split_runs(Pend *p);

/* Merged entries in lo..hi that this transaction deletes.  Lock held; a row may be missing. */
extern uint64 pend_count_deleted(const Pend *p, StreamId lo, StreamId hi);

#endif							/* STREAM_XACT_GONE_H */
