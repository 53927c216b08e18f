/*
 * trim_behind.h
 *	  The second step of a trim that spares unfinished jobs: deleting what lies behind pending ones.
 */
#ifndef STREAM_COMMAND_TRIM_BEHIND_H
#define STREAM_COMMAND_TRIM_BEHIND_H

#include "engine/expiry.h"
#include "view/view.h"
#include "xact/pend.h"

/*
 * Except in an XTRIM, the step ends after so many deletions, and two more for each entry that the
 * transaction appends.  They are all applied in one hold of the lock.
 */
#define BEHIND_DELETIONS_MAX	750

typedef struct BehindTrim
{
	StreamId	bound;			/* finished entries below it go; 0-0: there is nothing to do */
	uint64		limit;			/* entries */
	bool		by_call;		/* an XTRIM, which may be large and may wait for the stream */
	bool		approx;
	FirstNeeded needed;
	TrimProgress progress;		/* as the plan has found it */
	uint64		tombstones;		/* likewise: the keys in Shelf.removed */
	bool		spared;			/* result: an unfinished job is left below the bound */
} BehindTrim;

/*
 * Is the step worth looking for its bound?  The trim would remove at most `excess` entries.  Lock
 * held exclusively.
 */
extern bool behind_trim_is_due(Pend *p, const BehindTrim *trim, uint64 excess);

/* Plan the step, or set trim->bound to 0-0 if it can wait.  Lock held exclusively. */
extern void behind_trim_plan(Pend *p, BehindTrim *trim);

/* Returns how many entries go.  Those that another transaction is removing are skipped. */
extern uint64 behind_trim_run(Target *t, BehindTrim *trim);

#endif							/* STREAM_COMMAND_TRIM_BEHIND_H */
