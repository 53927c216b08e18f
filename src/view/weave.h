/*
 * weave.h
 *	  Putting the entries of overlapping nodes into one order.
 */
#ifndef STREAM_WEAVE_H
#define STREAM_WEAVE_H

#include "store/store.h"

/* A private copy of a node, which may be changed. */
typedef struct WeaveNode
{
	StreamId	master;
	IdRange		ids;			/* only its entries in here count */
	uint8	   *lp;
} WeaveNode;

/* All zero at first.  Its memory is in the current context, and is never freed. */
typedef struct Weave
{
	WeaveNode  *nodes;
	int			n;
	int			cap;
	Size		bytes;
} Weave;

extern void weave_add(Weave *w, StreamId master, IdRange ids, uint8 *lp);

/* Cuts the nodes to these ids, and makes them disjoint and ascending, with exact bounds. */
extern void weave_order(Weave *w, IdRange ids);

static inline bool
ids_overlap(IdRange a, IdRange b)
{
	return sid_cmp(a.lo, b.hi) <= 0 && sid_cmp(b.lo, a.hi) <= 0;
}

static inline IdRange
ids_common(IdRange a, IdRange b)
{
	return (IdRange) {sid_cmp(a.lo, b.lo) > 0 ? a.lo : b.lo, sid_cmp(a.hi, b.hi) < 0 ? a.hi : b.hi};
}

static inline bool
ids_are_empty(IdRange ids)
{
	return sid_cmp(ids.lo, ids.hi) > 0;
}

#endif							/* STREAM_WEAVE_H */
