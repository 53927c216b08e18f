/*
 * delete_runs.h
 *	  Deleting the entries that a trim has found between others, a run at a time.
 *
 * In one hold of the lock, the caller passes each entry of a walk to runs_add or runs_skip, and
 * then calls runs_delete.
 */
#ifndef STREAM_COMMAND_DELETE_RUNS_H
#define STREAM_COMMAND_DELETE_RUNS_H

#include "engine/thresholds.h"
#include "view/walk.h"

typedef struct FoundRuns
{
	Pend	   *p;
	LiveWalk	walk;
	bool		may_join;		/* else each entry is a run of its own */
	StreamId	node;			/* of the walk's last entry */
	StreamId	barrier;		/* the last run may grow below this id; 0-0: it has ended */
	uint32		entries;		/* in all runs; at most DELETE_BATCH */
	int			n;
	Mark		runs[DELETE_BATCH];
} FoundRuns;

/* Make room in the transaction's lists.  No lock held. */
extern void runs_prepare(FoundRuns *found, Pend *p);

/* Walk the live entries, as live_walk and live_next do.  Lock held exclusively from here on. */
extern void runs_walk(FoundRuns *found, StreamId from);
extern bool runs_next(FoundRuns *found, StreamId *id);

/* The walk's last entry is to go.  No group needs it, and nobody else is removing it. */
extern void runs_add(FoundRuns *found, StreamId id);

/* The walk's last entry stays. */
static inline void
runs_skip(FoundRuns *found)
{
	found->barrier = STREAMID_MIN;
}

/*
 * Returns how many entries go.  If memory is full, that is fewer than found->entries, and *from is
 * set to the first of the rest.
 */
extern uint32 runs_delete(FoundRuns *found, StreamId *from);

#endif							/* STREAM_COMMAND_DELETE_RUNS_H */
