/*
 * prepared_table.h
 *	  stream.prepared: the journal payloads of prepared transactions.
 *
 * PREPARE TRANSACTION inserts the payload, in pieces with a checksum each.  The rows are visible
 * from COMMIT PREPARED until the transaction that moves them to the journal commits.
 */
#ifndef STREAM_PREPARED_TABLE_H
#define STREAM_PREPARED_TABLE_H

#include "access/genam.h"

#include "journal/journal.h"
#include "store/prepared.h"

typedef struct PreparedWriter
{
	PayloadSink sink;			/* put payload bytes here */
	Relation	rel;
	int64		key;
	int32		npieces;
	Size		used;
	struct
	{
		int32		vl_len;		/* a bytea */
		char		data[JOURNAL_PIECE];
	}			piece;
} PreparedWriter;

/* rel: the table, locked.  prepared_write_end closes it, and returns the number of rows. */
extern void prepared_write_begin(PreparedWriter *w, Relation rel, int64 key);
extern int32 prepared_write_end(PreparedWriter *w);

/* Delete a committed transaction's rows, and put its payload into the sink, if any.  XX001. */
extern void prepared_table_take(Relation rel, int64 key, int32 npieces, PayloadSink *sink);

/* Does the snapshot see rows of this transaction? */
extern bool prepared_table_has(Relation rel, int64 key, Snapshot snap);

/* About how much shared memory a payload needs when it is loaded. */
#define PREPARED_MEMORY(bytes)	(2 * (bytes))

/* Would the transactions in the table fit into memory, if they were loaded now?  May evict. */
extern bool prepared_table_fits(void);

typedef struct PreparedRow
{
	int64		key;
	int32		piece;
	pg_crc32c	crc;
	const char *data;
	Size		len;
} PreparedRow;

typedef struct PreparedScan
{
	Relation	rel;
	Relation	index;
	SysScanDesc scan;
	HeapTuple	tuple;
	PreparedRow row;
} PreparedScan;

/* Scan the rows in key order; key NULL: all rows. */
extern void prepared_scan_begin(PreparedScan *s, Relation rel, const int64 *key, Snapshot snap);
extern bool prepared_scan_next(PreparedScan *s);
extern void prepared_scan_end(PreparedScan *s);

/* Is this a transaction's first piece?  Fills in all of the row but its bytes. */
extern bool prepared_first_piece(Relation rel, HeapTuple tuple, PreparedRow *row);

/* XX001 unless the current row is this piece and its checksum is right. */
extern void prepared_check_piece(const PreparedScan *s, int32 expected);

#endif							/* STREAM_PREPARED_TABLE_H */
