/*
 * past_index.h
 *	  A private index of the removals in the ring that a snapshot does not see.  Only for past.c.
 */
#ifndef STREAM_PAST_INDEX_H
#define STREAM_PAST_INDEX_H

#include "shelf/save.h"
#include "view/past.h"

#define UNCOUNTED	PG_UINT64_MAX

/* A record of the ring, or a part of one.  Its entries stay there until a scan reaches them. */
typedef struct Removed
{
	IdRange		ids;
	StreamId	reach;			/* the highest id of this and all earlier items */
	uint64		node;			/* position of its UndoNode */
	uint64		entries;		/* in these ids, or UNCOUNTED */
	uint64		seen;			/* of those, by the snapshot; likewise */
	uint32		bytes;
	uint8		kind;			/* UNDO_NODE, UNDO_ROWS or UNDO_LOST; in past_index.c, any */
	bool		by_ack;
} Removed;

typedef struct RemovalIndex
{
	int64		stream;			/* SharedStream.id; 0 while it is being changed */
	uint64		link;			/* of the newest block that it has */
	Removed    *items;			/* by ids.lo */
	int			n;
	int			cap;
	int			ncounted;		/* items that know `seen`, */
	uint64		seen;			/* and their sum */
	bool		has_gap;		/* the ring cannot tell */
	StreamId	gap_upto;		/* about the ids up to this one */

	/* the segment rows that were read last */
	SavedPlace *places;
	int			nplaces;
} RemovalIndex;

/* Brings the index up to the look's mark.  It is valid as described in rebuilt.h. */
extern RemovalIndex *index_catch_up(const PastLook *look);

/* The items that can overlap the ids are *from to *to - 1.  False: the index has a gap there. */
extern bool index_find(const RemovalIndex *index, IdRange ids, int *from, int *to);

#endif							/* STREAM_PAST_INDEX_H */
