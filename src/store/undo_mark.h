/*
 * undo_mark.h
 *	  Where a stream's removals are in the ring (undo.h).
 */
#ifndef STREAM_UNDO_MARK_H
#define STREAM_UNDO_MARK_H

#include "engine/engine.h"

/* A block in the ring, and what tells without reading it that a snapshot sees it. */
typedef struct UndoPoint
{
	uint64		link;			/* its position + 1; 0: none */
	uint64		next_xid;		/* when it was written */
	uint64		stamp;			/* of a standby's pass; otherwise 0 */
} UndoPoint;

/* A reader copies this in the same hold of the stream's lock as its entries or its count. */
typedef struct UndoMark
{
	UndoPoint	newest;
	StreamId	top;			/* no record has ever had a higher id */
	uint64		explicit_xid;	/* next_xid of the newest explicit block; 0: none */
} UndoMark;

#endif							/* STREAM_UNDO_MARK_H */
