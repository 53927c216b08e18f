/*
 * headroom.h
 *	  How far maxlen and maxbytes give way to the entries that repairs have appended.
 *
 * A trim removes the oldest entries, whichever group needs them.  If a repaired job counted like a
 * new one, it would push out the jobs of other groups.  So each repair records what it appends,
 * under the stream's last id at its commit, and the record lapses when the oldest entry is above
 * that id.  The total is thus never less than what remains of those entries.
 *
 * Locking: the stream's.
 */
#ifndef STREAM_HEADROOM_H
#define STREAM_HEADROOM_H

#include "idtree.h"

/* All zero bytes: none. */
typedef struct Headroom
{
	IdTree		repairs;		/* key: none of a repair's entries is above it */
	Amount		total;
} Headroom;

/* Allocates at most one node of the tree.  ENG_NOMEM: nothing changed. */
extern EngStatus headroom_add(Arena *a, Headroom *h, StreamId upto, Amount amount, ArenaUse use);

/* No entry below `first` is left. */
extern void headroom_lapse(Arena *a, Headroom *h, StreamId first);

/* The stream's last id was lowered to `last`. */
extern void headroom_lowered(Arena *a, Headroom *h, StreamId last);

extern void headroom_clear(Arena *a, Headroom *h);

/* NULL, or which invariant is broken. */
extern const char *headroom_check(const Arena *a, const Headroom *h, StreamId last);

#endif							/* STREAM_HEADROOM_H */
