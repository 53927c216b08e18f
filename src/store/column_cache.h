/*
 * column_cache.h
 *	  Chunks of entries in shared memory, field by field, for later scans by any backend.
 *
 * A chunk has one item for its ids and one for each cached field.  Their bytes mean nothing here.
 * Readers take copies, so nothing is pinned.  Commits invalidate nothing, because each scan checks
 * each chunk (column/README).
 *
 * The cache has one lock.  These functions take it, and no other may be held.
 */
#ifndef STREAM_COLUMN_CACHE_H
#define STREAM_COLUMN_CACHE_H

#include "lib/stringinfo.h"
#include "storage/lwlock.h"

#include "store/store.h"

#define COLUMN_FIELDS_MAX	16

/* What a scan wants. */
typedef struct ColumnKey
{
	int64		stream;			/* SharedStream.id */
	uint32		lowered;		/* SharedStream.lowered */
	int			nfields;
	const char *fields[COLUMN_FIELDS_MAX];	/* shorter than NAMEDATALEN */
} ColumnKey;

/* The entries that a range of ids once had.  The chunks of a stream do not overlap. */
typedef struct ColumnChunk
{
	IdRange		ids;
	uint32		entries;
	bool		full;			/* it ends because it had no room for more */
	int			slot;
	uint64		serial;			/* never used twice; 0: it is not in the cache */
} ColumnChunk;

extern int	column_cache_mb;

extern Size column_cache_size(void);
extern void column_cache_init(void *region, bool found, LWLock *lock);

/* A chunk should end once its items have this many bytes. */
extern Size column_cache_chunk_bytes(void);

/*
 * Finds the chunk that contains wanted.lo, and returns whether it has all of the key's fields for
 * its part of those ids.  If there is none, chunk->serial is 0, and chunk->ids reaches from there
 * to the next chunk.
 */
extern bool column_cache_find(const ColumnKey *key, IdRange wanted, ColumnChunk *chunk);

/*
 * Copies a field, or the ids if that is NULL, and narrows chunk->ids to those for which it is
 * valid.  Returns false if it has been evicted.
 */
extern bool column_cache_get(ColumnChunk *chunk, const char *field, StringInfo out);

/* Would items of this total size fit, and perhaps a new chunk? */
extern bool column_cache_has_room(Size bytes, bool new_chunk);

/* Call this before reading the entries of a chunk, and pass the result to column_cache_put. */
extern uint64 column_cache_erasures(void);

/* The bytes of an item, in pieces.  A piece without data stands for zeros. */
typedef struct ColumnItem
{
	struct
	{
		const void *data;
		Size		bytes;
	}			pieces[6];
} ColumnItem;

extern Size column_item_bytes(const ColumnItem *item);

/*
 * Stores items that are parallel to the key's fields and valid for chunk->ids, as far as there is
 * room.  With ids, they make a new chunk, which replaces those that it overlaps.  Without, they
 * join the chunk that has this serial.
 */
extern void column_cache_put(const ColumnKey *key, const ColumnChunk *chunk, uint64 erasures,
							 const ColumnItem *ids, const ColumnItem *items);

extern void column_cache_drop(const ColumnChunk *chunk);

/* Overwrites all of this database's chunks, and refuses those that are being built. */
extern void column_cache_erase(void);

#endif							/* STREAM_COLUMN_CACHE_H */
