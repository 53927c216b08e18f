/*
 * build.h
 *	  Building a chunk from blocks, plain rows and nodes in memory.
 */
#ifndef STREAM_COLUMN_BUILD_H
#define STREAM_COLUMN_BUILD_H

#include "column/chunk.h"

typedef struct Builder Builder;

/* It lives in the current context, and keeps its memory from one chunk to the next. */
extern Builder *builder_make(const ColumnKey *key);

typedef enum Built
{
	BUILT_CHUNK,
	BUILT_TINY,					/* too short to pay; only copy->chunk.ids is set */
	BUILT_NOTHING
} Built;

/*
 * Makes the copy a chunk that begins with these ids, and has at most `most` entries.  It has all
 * entries of its ids, but perhaps also some that have just been removed.  Without a chunk, the scan
 * must read them instead.
 */
extern Built chunk_build(Builder *b, ChunkSource *source, IdRange ids, uint32 most,
						 bool prefers_blocks, ChunkCopy *copy);

#endif							/* STREAM_COLUMN_BUILD_H */
