/*
 * final_walk.h
 *	  The blocks and nodes that hold a scan's final ids, for making a copy.
 *
 * They have every entry that those ids have now.  Segment rows also have those that were deleted
 * since, for which there are tombstones.  So the copy must be checked with final_count.
 */
#ifndef STREAM_API_FINAL_WALK_H
#define STREAM_API_FINAL_WALK_H

#include "api/final.h"
#include "engine/block.h"

/* A block, or else a valid node.  It lasts until the walk's next step. */
typedef struct FinalPiece
{
	IdRange		ids;			/* entries outside them must be left out */
	NodeBlock  *block;
	int			nnodes;			/* of the block; later ones must be left out too */
	const uint8 *lp;
	StreamId	master;
	bool		evicted;
} FinalPiece;

typedef struct FinalWalk FinalWalk;

/* With prefers_blocks, entries that are still in memory also come from blocks if they can. */
extern FinalWalk *final_walk_begin(WhereScan *s, const FinalPart *part, IdRange ids,
								   bool prefers_blocks);

/* Returns false at the end, or if the walk has failed. */
extern bool final_walk_next(FinalWalk *w, FinalPiece *piece);

/* Returns false if it has failed: a row is corrupt, or final_count would fail. */
extern bool final_walk_end(FinalWalk *w);

/*
 * Copies the first tombstones that overlap the ids, and returns their number.  If that is
 * MARKS_AT_ONCE, more may follow.
 */
extern int	final_tombstones(WhereScan *s, const FinalPart *part, IdRange ids, IdRange *removed);

#endif							/* STREAM_API_FINAL_WALK_H */
