/*
 * overlay_int.h
 *	  What overlay.c and overlay_read.c share.
 */
#ifndef STREAM_OVERLAY_INT_H
#define STREAM_OVERLAY_INT_H

#include "view/overlay.h"

/*
 * Every merged record below `from` that is released and due by `upto` is hidden by an own one.  So
 * many reads in one transaction do not each walk over what the earlier ones have taken.
 */
typedef struct ReleasedHint
{
	StreamId	from;
	uint64		upto;			/* 0: there is no hint */
	uint64		releases;		/* of the merged group then */
} ReleasedHint;

static inline void
raise_id(StreamId *id, StreamId to)
{
	if (sid_cmp(to, *id) > 0)
		*id = to;
}

#endif							/* STREAM_OVERLAY_INT_H */
