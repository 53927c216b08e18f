/*
 * cancelled.h
 *	  The jobs that a group has cancelled, which replays leave out.
 *
 * StreamGroup.cancelled holds them as ranges of ids, in which no other entry lies or can come.  A
 * range goes when its entries do.  It cannot be evicted, so a group keeps only the highest
 * CANCELLED_MAX ranges.  Any job up to StreamGroup.forgotten may have been cancelled.
 *
 * Locking: the stream's lock, as for the group.
 */
#ifndef STREAM_CANCELLED_H
#define STREAM_CANCELLED_H

#include "group.h"

#define CANCELLED_MAX	100000

/* The number of ranges. */
static inline uint64_t
cancelled_count(const StreamGroup *g)
{
	return g->cancelled.ranges.nkeys;
}

/* Does the group remember any cancellation, or that it has forgotten one? */
static inline bool
cancelled_any(const StreamGroup *g)
{
	return cancelled_count(g) > 0 || !sid_is_zero(g->forgotten);
}

/* Apply a GOP_CANCEL, whose memory is charged. */
extern void cancelled_apply(Arena *a, const struct Stream *s, StreamGroup *g, const Gop *op);

/* The entry has been deleted.  Drop its range if that is known to be empty now. */
extern void cancelled_lapse(Arena *a, const struct Stream *s, StreamGroup *g, StreamId id);

/* The same for all entries from first to last. */
extern void cancelled_lapse_run(Arena *a, const struct Stream *s, StreamGroup *g, StreamId first,
								StreamId last);

/* The entries up to, or above, this id are gone.  Neither needs memory. */
extern void cancelled_drop_upto(Arena *a, StreamGroup *g, StreamId last);
extern void cancelled_drop_above(Arena *a, StreamGroup *g, StreamId last);

/* NULL, or which invariant is broken. */
extern const char *cancelled_check(const Arena *a, const StreamGroup *g);

#endif							/* STREAM_CANCELLED_H */
