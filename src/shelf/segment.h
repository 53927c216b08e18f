/*
 * segment.h
 *	  Scanning a stream's segment rows.  Each is one plain node, or a block of several.
 *
 * A row ends where the next begins.  A scan that overlaps a rewrite can meet two versions of a
 * node, and then leaves out the one in the earlier row.  It can also miss rows, which the counts of
 * their neighbours show.
 */
#ifndef STREAM_SEGMENT_H
#define STREAM_SEGMENT_H

#include "access/genam.h"

#include "engine/block.h"
#include "shelf/save.h"

/* A private copy of a block.  If the next row has the same bytes, it stays open.  At first zero. */
typedef struct OpenBlock
{
	NodeBlock	block;
	StreamId	id;
	pg_crc32c	crc;
	Size		size;			/* 0: none is open */
	Size		room_cap;		/* block.room is in the memory context of this struct */
	uint8		bytes[BLOCK_BYTES];
} OpenBlock;

/* It is valid until its scan returns the next. */
typedef struct SegmentRow
{
	ItemPointerData tid;
	SavedNode	key;			/* its columns; lp is NULL */
	bool		has_next;		/* the first row backwards has none, unless the caller sets it */
	SavedNode	next;			/* the key of the row above */
	int			nnodes;			/* at least 1, also if it is corrupt */
	bool		overlaps;		/* nodes were left out */

	/* With neither of these, the row is corrupt. */
	NodeBlock  *block;			/* it has its room */
	uint8	   *lp;				/* a plain row; only its checksum and frame are checked */
	pg_crc32c	crc;
} SegmentRow;

typedef struct SegmentScan
{
	Relation	rel;
	Relation	index;
	SysScanDesc scan;
	int64		stream_id;
	StreamId	id;				/* the scan's key points to it */
	ScanDirection direction;
	Snapshot	snapshot;		/* NULL: each row is judged when it is met */
	bool		peeked;
	HeapTuple	ahead;			/* the next row, if peeked */
	OpenBlock  *open;			/* allocated when needed, unless the caller lends one */
	bool		owns_open;
	SegmentRow	row;
} SegmentScan;

/*
 * Begins with the row that holds the id, or forwards with the first if none does.  All rows are
 * judged by one snapshot, which is taken now.  No lightweight lock may be held.
 */
extern void segment_begin_snapshot(SegmentScan *s, int64 stream_id, StreamId id, bool back);

/* The same without a snapshot, for a reader or the stream's saver. */
extern void segment_begin_at(SegmentScan *s, int64 stream_id, StreamId id, bool back,
							 LOCKMODE mode);

/* The rows whose ids compare so with `id`. */
extern void segment_begin(SegmentScan *s, int64 stream_id, StrategyNumber strategy, StreamId id,
						  ScanDirection direction, LOCKMODE mode);
extern void segment_end(SegmentScan *s);

/* NULL at the end. */
extern SegmentRow *segment_next(SegmentScan *s);

/* The key of the next row, without reading its bytes.  Returns false at the end. */
extern bool segment_peek(SegmentScan *s, SavedNode *key);

/* Passes the next row unread, and returns whether there was one. */
extern bool segment_pass(SegmentScan *s, ItemPointerData *tid);

/* Is row->lp valid?  It is validated unless some process is known to have done so. */
extern bool segment_plain_is_valid(const SegmentScan *s);

/* A node's id and place. */
extern SavedNode segment_node_key(const SegmentRow *row, int node);

/* The last node that begins up to the id, or the first. */
extern int	segment_node_at(const SegmentRow *row, StreamId id);

/*
 * Returns a node, which the caller frees with segment_free_node, or NULL if it is corrupt.  Of a
 * plain row, that is row->lp, which is not validated here.
 */
extern uint8 *segment_take_node(SegmentRow *row, int node);

static inline void
segment_free_node(uint8 *lp)
{
	pfree(lp - VARHDRSZ);
}

#endif							/* STREAM_SEGMENT_H */
