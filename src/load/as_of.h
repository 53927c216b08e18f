/*
 * as_of.h
 *	  Streams as a snapshot sees them in the tables.
 *
 * A stream is loaded into private memory, and is then what a restore of a dump with that snapshot
 * would have.  Its checkpointed entries stay in the segment table, and must be read with that
 * snapshot too (saved_as_of).  Nothing here keeps a lock, evicts, or takes a predicate lock on the
 * catalog or the journal.
 */
#ifndef STREAM_LOAD_AS_OF_H
#define STREAM_LOAD_AS_OF_H

#include "store/store.h"

/* --- as_of_catalog.c --- */

/* A row of stream.catalog. */
typedef struct SeenStream
{
	int64		stored_id;
	Oid			owner;
	uint32		node_max_bytes;
	uint32		node_max_entries;
} SeenStream;

/* Finds the stream with this number, unless it is 0, and this name, unless it is NULL. */
extern bool as_of_find(Snapshot snap, int64 stored_id, const char *name, uint32 len,
					   SeenStream *found);
extern void as_of_rights(Snapshot snap, const SeenStream *stream, Rights *rights);

/* --- as_of.c --- */

/* Which rows of the journal concern which stream. */
typedef struct JournalIndex JournalIndex;

/*
 * Reads the journal, and returns an index in the current memory context.  72000 on a standby whose
 * primary has truncated rows that the snapshot sees.
 */
extern JournalIndex *as_of_index(Db *db, Snapshot snap);

typedef struct PrivateStream
{
	Arena		arena;
	SharedStream ss;			/* its id is negative, and never used twice */
} PrivateStream;

typedef enum AsOfResult
{
	AS_OF_LOADED,
	AS_OF_TOO_SMALL,			/* *size is now a guess at what it needs */
	AS_OF_STALE					/* the journal was rewritten, so the index is useless */
} AsOfResult;

/* Loads a stream into a region of *size bytes.  One that the snapshot lacks is empty.  XX001. */
extern AsOfResult as_of_load(JournalIndex *index, Snapshot snap, int64 stored_id, void *region,
							 Size *size, PrivateStream *stream);

#endif							/* STREAM_LOAD_AS_OF_H */
