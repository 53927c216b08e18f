/*
 * chunk.h
 *	  The bytes of a chunk's ids and vectors, and building them from entries.
 *
 *		country		ncodes	4
 *					codes	1 2 1 0 3 1		by position; 0: the entry lacks the field
 *					offsets	0 0 4 8			by code, into the values
 *					values	US DE SE		listpack elements, each once
 */
#ifndef STREAM_COLUMN_CHUNK_H
#define STREAM_COLUMN_CHUNK_H

#include "api/final.h"
#include "store/column_cache.h"

#define CHUNK_ENTRIES	65535
#define DELTA_SEQ_BITS	24

typedef struct ChunkLimits
{
	uint32		most;			/* entries in a chunk */
	uint32		fewest;			/* so many are worth a chunk */
	uint32		scan;			/* and so many the node */
	bool		checks;			/* each chunk is compared with the reader */
} ChunkLimits;

extern ChunkLimits chunk_limits(void);

/* Each id is a distance from the first.  In a later millisecond, its sequence number is whole. */
typedef struct ChunkIds
{
	StreamId	first;
	uint64		delta[FLEXIBLE_ARRAY_MEMBER];
} ChunkIds;

typedef struct Vector
{
	StringInfoData bytes;		/* the others point into it */
	uint32		ncodes;
	uint16	   *codes;
	uint32	   *offsets;
	uint8	   *values;
} Vector;

/* A scan's private copy of a chunk. */
typedef struct ChunkCopy
{
	ColumnChunk chunk;
	StringInfoData ids;
	Vector		vectors[COLUMN_FIELDS_MAX]; /* parallel to the key's fields */
} ChunkCopy;

/* Where entries come from. */
typedef struct ChunkSource
{
	WhereScan  *scan;
	FinalPart	final;
	ColumnKey	key;
} ChunkSource;

static inline StreamId
chunk_id(const ChunkCopy *copy, int position)
{
	const ChunkIds *ids = (const ChunkIds *) copy->ids.data;
	uint64		ms = ids->delta[position] >> DELTA_SEQ_BITS;
	uint64		seq = ids->delta[position] - (ms << DELTA_SEQ_BITS);

	return (StreamId) {ids->first.ms + ms, ms == 0 ? ids->first.seq + seq : seq};
}

/* NULL for the code 0. */
static inline const uint8 *
vector_value(const Vector *v, uint16 code)
{
	return code != 0 ? v->values + v->offsets[code] : NULL;
}

/* Copies the ids of copy->chunk, and all fields but those with a bit.  False: one is evicted. */
extern bool chunk_load(ChunkCopy *copy, const ColumnKey *key, uint32 lacking);

/* Reads and stores a chunk that begins with these ids.  False: trying another would not pay. */
extern bool chunk_build(ChunkSource *source, IdRange ids, const ColumnRoom *room);

/* The same for the fields that a loaded chunk lacks. */
extern bool chunk_complete(ChunkSource *source, const ChunkCopy *copy, uint32 lacking,
						   const ColumnRoom *room);

/* Asserts that the reader finds the copy's positions from begin to end in the counted ids. */
extern void chunk_check(ChunkSource *source, const ChunkCopy *copy, const FinalCount *counted,
						int begin, int end);

#endif							/* STREAM_COLUMN_CHUNK_H */
