/*
 * replay.h
 *	  Reading change sets from the journal, for a load and for a standby.
 *
 * Rows are collected and sorted by number.  Each is then read and validated as a whole, and its
 * change sets are applied by strm_apply_set, like those of live commits.  XX001 names a corrupt
 * row.
 */
#ifndef STREAM_REPLAY_H
#define STREAM_REPLAY_H

#include "engine/idset.h"
#include "load/load.h"

/* A numbered row, or a piece (num = its set), and where it is. */
typedef struct RowRef
{
	int64		num;
	int64		piece_set;
	int32		piece;			/* numbered row: how many pieces; piece: which */
	int			table;			/* journal_0, journal_1 or ROW_PREPARED */
	pg_crc32c	crc;
	TransactionId xid;			/* that wrote it */
	ItemPointerData tid;
} RowRef;

/* A transaction in stream.prepared has number 0, and its key as piece_set. */
#define ROW_PREPARED	2

typedef struct RowRefs
{
	RowRef	   *row;
	Size		n;
	Size		cap;
} RowRefs;

typedef struct JournalRows
{
	Loader	   *ld;
	Relation	table[2];		/* NULL: not needed */
	uint64		after;			/* rows up to this number are skipped, */
	const IdSet *skip;			/* and those in this set, as ids 0-number; may be NULL */
	bool		marked[2];		/* the table has the generation marker that the state names */
	bool		any_generation; /* a table has the marker of some generation */
	uint32		table_markers;	/* see journal_dump.h */
	RowRefs		numbered;
	RowRefs		pieces;
} JournalRows;

/* A change set that was read and validated. */
typedef struct ReadySet
{
	SharedStream *ss;			/* set by the caller */
	StreamSet	set;
	StreamId   *first;			/* of each chunk, like lp and new_run */
	const uint8 **lp;
	bool	   *new_run;
	SetDel	   *dels;
	SetPair    *pairs;
	SetHeader  *headers;
	Gop		   *gops;
} ReadySet;

/* One transaction.  Valid until the next replay_read. */
typedef struct ReadyRow
{
	const RowRef *ref;
	Size		bytes;			/* of its payload */
	uint32		nsets;
	ReadySet   *sets;
} ReadyRow;

extern void replay_add_row(JournalRows *j, int table, HeapTuple tuple);
extern void replay_add_table(JournalRows *j, int table, Snapshot snapshot);
extern void replay_sort(JournalRows *j);

extern void replay_read(JournalRows *j, const RowRef *ref, ReadyRow *row);

/* The same, but if the row has a single change set, this only returns its stream.  Otherwise 0. */
extern int64 replay_peek(JournalRows *j, const RowRef *ref, ReadyRow *row);

/* Like replay_read, for a payload that the caller has put into ld->payload. */
extern void replay_parse(Loader *ld, const RowRef *ref, Size bytes, ReadyRow *row);

/*
 * Is this the id of an evicted entry that no longer exists?  While a transaction that deletes an
 * entry is open, delete_acked can remove it, and a checkpoint can save the node without it.  Only
 * the segment row shows that.  Takes the stream's lock.
 */
extern bool replay_deletion_is_void(SharedStream *ss, StreamId id);

/* Fill in the argument of strm_apply_set.  False: the stream is corrupt.  Takes its lock. */
extern bool replay_prepare(const ReadyRow *row, ReadySet *ready, SetContents *contents);

/* Call strm_apply_set under a crash guard. */
extern EngStatus replay_apply(SharedStream *ss, const SetContents *contents);

/* strm_apply_set has refused the set: mark the stream as corrupt. */
extern void replay_misfit(const ReadyRow *row, SharedStream *ss);

#endif							/* STREAM_REPLAY_H */
