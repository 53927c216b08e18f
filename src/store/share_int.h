/*
 * share_int.h
 *	  Internals common to share.c and flight.c.
 */
#ifndef STREAM_SHARE_INT_H
#define STREAM_SHARE_INT_H

#include "store/store.h"

static inline GroupShare *
share_ptr(EngHandle h)
{
	return h != 0 ? STRM_PTR(GroupShare, h) : NULL;
}

extern void strm_hints_lower(GroupShare *g, StreamId id);
extern void strm_flight_rewind(GroupShare *g, StreamId pos);
extern void strm_flight_prune(GroupShare *g, StreamId lo, StreamId hi, const StreamGroup *group);

/*
 * End what the part still has in flight.  Only an error between putting a job in flight and
 * recording the operation leaves any.
 */
extern void strm_flight_abandon(SharedStream *ss, EngHandle part);

#endif							/* STREAM_SHARE_INT_H */
