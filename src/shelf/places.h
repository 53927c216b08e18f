/*
 * places.h
 *	  The places (engine/shelf.h) that a long count has looked up, for away.c.
 *
 * A count of many ranges needs the place of both ends of each.  Its rows would not fit into the
 * cache, but a place is small, and stays valid as long as a cached row does.  So the count keeps
 * them until it ends, however the stream and its groups change in between.
 */
#ifndef STREAM_PLACES_H
#define STREAM_PLACES_H

#include "store/store.h"

/* Ids of one stream whose places are still to be looked up. */
typedef struct WantedPlaces
{
	SharedStream *ss;
	int64		id;				/* SharedStream.id */
	StreamId   *at;
	Size		n;
	Size		cap;
} WantedPlaces;

/* Is any place wanted or known? */
extern bool places_in_use;

/* The stream's lock is held. */
extern void places_want(SharedStream *ss, StreamId at);

/* Returns the list and starts a new one.  It is valid until places_clear. */
extern WantedPlaces places_take_wanted(void);

/* `id` and `as_of` are as in KeptRow. */
extern void places_put(int64 id, uint32 as_of, StreamId at, uint64 place);
extern bool places_get(int64 id, uint32 as_of, StreamId at, uint64 *place);

extern void places_clear(void);

#endif							/* STREAM_PLACES_H */
