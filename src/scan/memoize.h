/*
 * memoize.h
 *	  Keeping the planner from caching the rows of a group read.
 */
#ifndef STREAM_MEMOIZE_H
#define STREAM_MEMOIZE_H

#include "nodes/pathnodes.h"

/* Called for each base relation of every query. */
extern void avoid_memoize(RelOptInfo *rel, RangeTblEntry *rte);

#endif							/* STREAM_MEMOIZE_H */
