/*
 * load.h
 *	  What the files load*.c share.
 */
#ifndef STREAM_LOAD_H
#define STREAM_LOAD_H

#include "utils/hsearch.h"

#include "journal/save.h"

typedef struct KnownStream
{
	int64		id;				/* hash key: the stream's number in stream.catalog */
	SharedStream *ss;
	bool		has_state;
} KnownStream;

typedef struct Loader
{
	Db		   *db;
	HTAB	   *known;
	MemoryContext scratch;		/* reset for each payload, state and node */
	char	   *payload;		/* a buffer */
	Size		payload_cap;
	SavedWhole	whole;
	uint64		max_number;		/* of change sets */
	uint64		max_piece_set;
	uint64		read_bytes;		/* of payloads */
	int64		max_stream_id;
	uint64		newest;			/* transaction that has written a row */
	bool		any_row;		/* is there one, in any table? */
	bool		promoted;		/* this is the end of a standby's passes */
} Loader;

/* The steps of a load, for a standby.  load_begin allocates in the current context. */
extern void load_lock(Db *db);
extern void load_begin(Loader *ld, Db *db);
extern void load_index_streams(Loader *ld); /* create ld->known, empty */
extern void load_finish(Loader *ld);	/* set the database's counters */
extern void load_publish(Db *db);	/* the streams can be used */
extern void load_unlock(Db *db);
pg_noreturn extern void load_raise_too_large(void); /* 53200 */

/* A row of stream.catalog. */
typedef struct CatalogRow
{
	int64		id;
	const char *name;			/* points into the tuple */
	uint32		len;
	Oid			owner;
	uint32		node_max_bytes;
	uint32		node_max_entries;
} CatalogRow;

/* Validate a row (XX001).  The second returns the number of the stream. */
extern void load_catalog_row(Relation rel, HeapTuple tuple, CatalogRow *row);
extern int64 load_privilege_row(Relation rel, HeapTuple tuple, StreamGrant *grant);

/* A row of this transaction counts. */
extern void load_met(Loader *ld, HeapTuple tuple);

/* Room for so many bytes in ld->payload. */
extern void load_reserve(Loader *ld, Size bytes);

/* A row that is not as it should be: XX001. */
pg_noreturn extern void load_unsound(const char *table, const ItemPointerData *tid, const char *what);

/* What is wrong with the shelf. */
#define LOAD_NO_ROWS	"rows are missing, or not what was written"

/* A stream is not as it should be, and cannot be used; the others can.  tid may
 * be NULL. */
extern void load_damaged(SharedStream *ss, const char *table, const ItemPointerData *tid, const char *what);

/* load_journal.c: what has happened since */
extern void load_journal(Loader *ld);

/* prepared_table.c: prepared transactions take up their reservations again; after the journal */
extern void load_prepared(Loader *ld);

/* load_saved.c: the states.  What is damaged there makes its stream unusable, and no other. */
extern void load_saved(Loader *ld);

/* The pieces of a state are put together in ld->payload. */
typedef struct StatePieces
{
	int64		stream_id;
	int32		n;				/* pieces so far */
	Size		size;
	bool		bad;
	ItemPointerData tid;		/* of the last */
} StatePieces;

extern void load_state_piece(Loader *ld, StatePieces *s, HeapTuple tuple, const Datum *values);

/* Fill an empty stream from them, or mark it as corrupt.  False: it does not fit into memory. */
extern bool load_state(Loader *ld, SharedStream *ss, const StatePieces *s);

/* What is said of a saved stream that is damaged. */
#define STATE_PIECES_BAD	"a piece is missing or its checksum is wrong"
#define STATE_MALFORMED		"the state is malformed or of another version"
#define STATE_MISSING		"the stream has no state"
#define NODE_CHECKSUM		"the checksum is wrong"
#define NODE_MALFORMED		"the node is malformed"
#define SHELF_INCOMPLETE	"rows of the stream are missing"

#endif							/* STREAM_LOAD_H */
