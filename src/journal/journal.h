/*
 * journal.h
 *	  The durable form of streams: heap tables.
 *
 *	stream.catalog		one row a stream: id, name, owner, limits
 *	stream.privilege	one row a grant: stream, role, privileges
 *	stream.default_privilege
 *						grants that the streams of a role will be made with
 *	stream.journal_0	the change sets of committed transactions, numbered in
 *						the order in which they take effect
 *	stream.prepared		those of prepared transactions, until they have a number
 *	stream.in_use		a row once this database has written such a set
 *
 * All are ordinary tables of the extension.  They are written with the
 * transaction that makes the change and read when the database's streams are
 * first used after a start.  docs/internals/formats.md draws the bytes of a journal row.
 *
 * Layer: knows the store (to load into it) and the engine; not the
 * transaction layer.  All functions may raise errors; none holds a
 * lightweight lock when it does.
 */
#ifndef STREAM_JOURNAL_H
#define STREAM_JOURNAL_H

#include "nodes/primnodes.h"
#include "port/pg_crc32c.h"
#include "storage/lockdefs.h"
#include "utils/rel.h"

#include "store/memory.h"

/* --- tables.c: the tables and their oids --- */

typedef enum OwnTable
{
	TABLE_CATALOG,
	TABLE_PRIVILEGE,
	TABLE_DEFAULT_PRIVILEGE,
	TABLE_IN_USE,
	TABLE_JOURNAL_0,
	TABLE_OLD,					/* those from here on are missing until ALTER EXTENSION UPDATE */
	TABLE_JOURNAL_1 = TABLE_OLD,
	TABLE_SHELF,
	TABLE_STATE,
	TABLE_DELAY,
	TABLE_PREPARED,
	TABLE_END
} OwnTable;

/* The journal table with that number. */
#define TABLE_JOURNAL(n)	((n) == 0 ? TABLE_JOURNAL_0 : TABLE_JOURNAL_1)

extern Oid	strm_schema_oid(void);
extern Oid	strm_table_oid(OwnTable table); /* 55000 if the extension's tables are not there */
extern Oid	strm_catalog_oid(void);
pg_noreturn extern void strm_raise_dropped(void);	/* 55000 */
extern Oid	strm_streams_view_oid(void);
extern bool strm_can_fold(void);	/* are the tables for it there? */
extern Relation strm_table_open(OwnTable table, LOCKMODE mode); /* 55000 if it was dropped
																 * meanwhile */

/* Is there a row, other than this transaction's own if by_others? */
extern bool strm_table_filled(OwnTable table, bool by_others);
extern void strm_tables_init(void); /* from _PG_init: invalidation callback */

extern void strm_catalog_insert(int64 id, const char *name, uint32 len, Oid owner,
								uint32 node_max_bytes, uint32 node_max_entries);
extern void strm_catalog_delete(int64 id);
extern bool strm_catalog_has(int64 id);

/* NULL, InvalidOid: as it is. */
extern void strm_catalog_change(int64 id, const char *name, uint32 len, Oid owner);

/* Has this database written a change set, ever?  Reads the table; and write
 * the row that says so. */
extern bool journal_in_use(void);
extern void journal_mark_in_use(void);

/* --- guard.c: other hands off the tables --- */

extern bool strm_repair;		/* setting: a superuser's hands are let on */
extern bool journal_own_write;	/* the library itself writes with SQL */

/* Have the triggers of our tables fire always; wait: even if another
 * transaction holds a table up. */
extern void journal_keep_guard(bool wait);

/* After an ALTER TABLE of any table: the same if it is ours and in use; else
 * what was read of ours is forgotten. */
extern void journal_table_altered(const RangeVar *altered);

/* --- privilege.c: the rows of grants --- */

/* Privileges as text: a list of names, or ALL.  0: it is none. */
extern uint32 strm_privileges_mask(const char *names, int len);
extern char *strm_privileges_text(uint32 mask);

/* The index of stream.privilege by stream; InvalidOid if it is missing. */
extern Oid	strm_privilege_index(void);

/* Make the rows of a stream say these grants; NULL: none. */
extern void strm_privilege_write(int64 id, const Rights *r);

/* Give the default grants of a role's streams in r. */
extern void strm_defaults_read(Oid owner, Rights *r);

/* Change them; waits for another transaction that does. */
extern void strm_default_change(Oid owner, Oid grantee, uint32 give, uint32 take);

/* --- format.c: the bytes of a transaction in the journal --- */

/* Takes the bytes of a payload one after another. */
typedef struct PayloadSink
{
	void		(*put) (struct PayloadSink *sink, const void *data, Size len);
} PayloadSink;

/* One stream's share of a payload, as written and as read. */
typedef struct StreamSet
{
	int64		stream_id;
	uint32		nchunks;
	uint32		ndels;
	StreamId	trim_to;
	StreamId	trim_keep;
	uint32		npairs;
	uint32		nheaders;
	uint32		ngops;
	DeadlineChange deadline;
	uint32		holders_size;	/* 0: none */
	const uint8 *holders;		/* an xidlist; see holders.h */
} StreamSet;

typedef struct ChunkHead
{
	StreamId	first;
	uint32		bytes;			/* of the listpack that follows */
	bool		new_run;
} ChunkHead;

#define JOURNAL_FORMAT	2		/* the highest that can be read; 1 has no holders */

extern void payload_put_head(PayloadSink *sink, uint32 nstreams, bool holders);
extern void payload_put_set(PayloadSink *sink, const StreamSet *set);
extern void payload_put_chunk(PayloadSink *sink, const ChunkHead *head, const uint8 *lp);
extern void payload_put_del(PayloadSink *sink, const SetDel *del);
extern void payload_put_pair(PayloadSink *sink, const SetPair *pair);
extern void payload_put_header(PayloadSink *sink, const SetHeader *header);

/* Checking reader over a whole payload in memory. */
typedef struct PayloadReader
{
	const uint8 *p;
	const uint8 *end;
} PayloadReader;

extern bool payload_get_head(PayloadReader *r, uint32 *nstreams);
extern bool payload_get_set(PayloadReader *r, StreamSet *set);
extern bool payload_get_chunk(PayloadReader *r, ChunkHead *head, const uint8 **lp);
extern bool payload_get_del(PayloadReader *r, SetDel *del);
extern bool payload_get_pair(PayloadReader *r, SetPair *pair);
extern bool payload_get_header(PayloadReader *r, SetHeader *header);
extern bool payload_get_gop(PayloadReader *r, Gop *op);

static inline pg_crc32c
journal_crc(const void *data, Size len)
{
	pg_crc32c	crc;

	INIT_CRC32C(crc);
	COMP_CRC32C(crc, data, len);
	FIN_CRC32C(crc);
	return crc;
}

/* --- write.c --- */

/* Bytes of a payload that go into one row. */
#define JOURNAL_PIECE	8000

typedef struct JournalWriter
{
	PayloadSink sink;			/* put payload bytes here */
	Db		   *db;
	Relation	rel;
	struct BulkInsertStateData *bulk;	/* once there is more than one row */
	int64		piece_set;		/* 0: it all fits the numbered row */
	int32		npieces;
	pg_crc32c	crc;
	Size		used;
	struct
	{
		int32		vl_len;		/* a bytea */
		char		data[JOURNAL_PIECE];
	}			piece;
} JournalWriter;

/* Open and lock the journal.  Bytes put into the sink that do not fit one row
 * are written at once; the rest goes with the number. */
extern void journal_begin(JournalWriter *w, Db *db);

/* Ends and compresses the current row.  Call it for the last row before taking the number. */
extern void journal_seal(JournalWriter *w);

/* Write the numbered row, which makes the set complete. */
extern void journal_finish(JournalWriter *w, uint64 number);

/* stream.fold_age, in seconds.  For stream.fold_size see store/memory.h. */
extern int	strm_fold_age;
extern uint64 journal_fold_size(void);	/* in bytes, within what the memory allows */

/* After a commit: have the worker save the streams if it is time.  Cannot fail. */
extern void journal_see_to_fold(Db *db);

/* Streams were saved now.  The next time is after `growth` bytes, or those of the
 * setting if that is more, counted from Db.written = from. */
extern void journal_fold_next(Db *db, uint64 from, uint64 growth);

/* --- load.c --- */

/* Sub-objects of the catalog that the server's locks are taken on. */
#define OBJECT_LOAD		0		/* reading the tables; shared: filling them, saving streams */
#define OBJECT_MARKER	1		/* writing the first marker */
#define OBJECT_FOLDER	2		/* a round of folds */

/* See to it that the database's streams are in memory; waits for another
 * backend that is loading them.  XX001 if the tables are not sound. */
extern void journal_load(Db *db);

/* Replay the tables without opening the streams; the next load resumes.  Needs OBJECT_LOAD. */
extern void journal_rehearse_load(Db *db);

/* Has this transaction made the extension's tables?  No other sees them. */
extern bool journal_is_own(void);

/* Until the transaction ends no backend loads; waits for one that does. */
extern void journal_hold_load(Db *db);
extern bool journal_holds_load(const Db *db);

/* The first change set of a database that was found empty is about to be
 * written.  55000 if the tables were filled since, past the guard. */
extern void journal_check_empty(Db *db);

#endif							/* STREAM_JOURNAL_H */
