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

/* The permission to store a chunk's items. */
typedef struct ColumnRoom
{
	Size		bytes;			/* of all of them */
	uint64		idle_since;		/* what has not been used since then may be evicted */
	uint64		erasures;		/* their number before the entries were read */
} ColumnRoom;

extern int	column_cache_mb;

extern Size column_cache_size(void);
extern void column_cache_init(void *region, bool found, LWLock *lock);

/*
 * Finds the chunk that contains the id, and returns a bit for each of the key's fields that it
 * lacks.  If there is none, it lacks all: chunk->serial is 0, and chunk->ids reaches from the id to
 * the next chunk.
 */
extern uint32 column_cache_find(const ColumnKey *key, StreamId id, ColumnChunk *chunk);

/* Copies a field, or the ids if that is NULL.  Returns false if it has been evicted. */
extern bool column_cache_get(const ColumnChunk *chunk, const char *field, StringInfo out);

/* Notes that a scan has read these ids without the cache. */
extern void column_cache_note_miss(const ColumnKey *key, IdRange ids);

/*
 * If the id has been missed with each of the lacking fields, by whatever scans, returns since when
 * that holds, and lowers *upto to the last id for which it does.  Otherwise 0.
 */
extern uint64 column_cache_missed(const ColumnKey *key, uint32 lacking, StreamId id,
								  StreamId *upto);

/* Is there room for a chunk, without evicting what was used after that time? */
extern bool column_cache_room(uint64 since, ColumnRoom *room);

/*
 * Stores the items that are not NULL, which are parallel to the key's fields.  With ids, they make
 * a new chunk, which replaces those that it overlaps.  Returns false unless all are stored.
 */
extern bool column_cache_put(const ColumnKey *key, const ColumnChunk *chunk, const ColumnRoom *room,
							 const StringInfoData *ids, StringInfo *items);

/* A scan has found that the chunk has lost entries.  It is dropped once that number is steady. */
extern void column_cache_note_loss(const ColumnChunk *chunk, uint32 lost);

/* Overwrites all of this database's chunks, and refuses those that are being built. */
extern void column_cache_erase(void);

#endif							/* STREAM_COLUMN_CACHE_H */
