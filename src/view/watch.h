/*
 * watch.h
 *	  A scan sees each concurrent removal entirely or not at all, or fails with 40001.
 *
 * At each batch, the scan notes the new explicit removals that overlap what it has read, and it
 * fails when it reaches one of those.  A removal that lies wholly ahead counts as having come
 * first.  Above READ COMMITTED, it notes every removal that its snapshot does not see.
 *
 *		read so far		[==========]
 *		removals		  [--]  [------]   [--]
 *						passes   fails    passes
 *
 * Any other trim counts as retention, which may overtake the scan by a few entries.  Consumers'
 * deletions are not recorded, or no retry would help a report on a working queue.
 */
#ifndef STREAM_WATCH_H
#define STREAM_WATCH_H

#include "view/view.h"

/* What a stream had removed at some moment. */
typedef struct WatchMark
{
	RemovalTotals totals;
	uint64		length;
} WatchMark;

/* All zero at first.  It lasts as long as the scan, through all of its ranges and rescans. */
typedef struct RemovalWatch
{
	uint64		known;			/* explicit removals that have been considered */
	bool		has_read;
	IdRange		read;			/* encloses all that was read */
	int			nnoted;
	IdRange		noted[8];		/* the last one absorbs the rest */

	/* for retention, which is measured within one range */
	bool		measures;
	bool		in_spans;		/* the reader's ranges are consecutive parts of one */
	uint64		trimmed;		/* RemovalTotals.trimmed at its start; in reverse, at the last
								 * batch */
	uint64		work;			/* reader_work at its start */
	uint64		tolerated;

	/* if several processes share the scan: returns the part that they have taken so far */
	IdRange		(*taken) (const void *arg);
	const void *taken_arg;
} RemovalWatch;

/* What a reader has done in one hold of the lock. */
typedef struct WatchedBatch
{
	Removals	removals;		/* at that time; `last` is set only if the watch needs it */
	uint64		length;
	IdRange		ids;			/* that it has passed */
	IdRange		unread;			/* of its range, including those */
	bool		reverse;
	uint64		work;			/* reader_work before it */
} WatchedBatch;

/* For the leader of a parallel scan.  Takes the lock. */
extern WatchMark watch_mark(const Target *t);

/* Begins a watch for one process of a parallel scan, as of the leader's mark. */
extern void watch_join(RemovalWatch *w, const WatchMark *start, IdRange (*taken) (const void *),
					   const void *arg);

/* A reader begins another range.  It is measured anew, unless it is a part of a larger one. */
static inline void
watch_begin_range(RemovalWatch *w)
{
	w->measures = w->taken != NULL || (w->in_spans && w->measures);
}

/* Copies what watch_batch needs of the stream.  Lock held. */
extern void watch_look(const RemovalWatch *w, const SharedStream *ss, WatchedBatch *batch);

/*
 * Returns whether the batch has reached a noted removal, and sets *barrier to its nearest id.  The
 * entries before that may still be returned.  40001 if retention has overtaken the scan.  No lock
 * held.
 */
struct Unseen;
extern bool watch_batch(RemovalWatch *w, const Target *t, Snapshot snap,
						const struct Unseen *unseen, const WatchedBatch *batch, StreamId *barrier);

pg_noreturn extern void watch_raise_removed(const Target *t);
pg_noreturn extern void watch_raise_dropped(const Target *t);

/*
 * For a count or deletion that is done.  Above READ COMMITTED, raises 40001 if the range has an
 * explicit removal that the snapshot does not see.  Takes the lock.
 */
extern void watch_range(Target *t, Snapshot snap, StreamId lo, StreamId hi);

#endif							/* STREAM_WATCH_H */
