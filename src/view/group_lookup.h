/*
 * group_lookup.h
 *	  Questions about a group that do not visit all of its pending records.
 */
#ifndef STREAM_VIEW_GROUP_LOOKUP_H
#define STREAM_VIEW_GROUP_LOOKUP_H

#include "view/overlay.h"

/* group_summary.c.  After own changes, strm_group_view counts every record; this never does. */
extern bool strm_group_exists(GroupTarget *gt);

/*
 * overlay.c: a SeenWalk over a range of ids, own records included.  A range of one id sorts
 * nothing, and a step examines no record above `hi`.
 */
extern void seen_range_prepare(SeenWalk *w, const GroupTarget *gt, const GroupPend *gp,
							   const SeenFilter *f, StreamId lo, StreamId hi);
extern bool seen_range_next(SeenWalk *w, StreamId hi, SeenRecord *r);

#endif							/* STREAM_VIEW_GROUP_LOOKUP_H */
