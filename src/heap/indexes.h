/*
 * indexes.h
 *	  Finding the indexes of our tables by their definitions, and doing without them.
 *
 * Scripts drop, rename and redefine indexes, so a name says nothing.  That is not refused, because
 * most of them create the indexes again.
 */
#ifndef STREAM_HEAP_INDEXES_H
#define STREAM_HEAP_INDEXES_H

#include "access/genam.h"
#include "executor/tuptable.h"

typedef enum OwnIndex
{
	INDEX_CATALOG_PKEY,
	INDEX_DELAY_PKEY,
	INDEX_DELAY_DEDUP,
	INDEX_DELAY_DUE,
	INDEX_DELAY_STREAM,
	INDEX_HANDLER_PKEY,
	INDEX_PREPARED_PKEY,
	INDEX_PRIVILEGE_STREAM,
	INDEX_REDIS_KEYS_PKEY,
	INDEX_REDIS_KEYS_EXPIRY,
	INDEX_REDIS_KEYS_NAME,
	INDEX_REDIS_KEYS_SCORE,
	INDEX_SHELF_PKEY,
	INDEX_STATE_PKEY,
	INDEX_END
} OwnIndex;

/*
 * Returns a valid index of rel with the columns, order, collations and predicate that the install
 * script gives it, or InvalidOid.  It is unique and not deferrable if ours is unique.
 */
extern Oid	own_index(Relation rel, OwnIndex which);

/* The same, but raises 55000 if there is none. */
extern Oid	required_index(Relation rel, OwnIndex which);

/* systable_beginscan, through the index if there is one.  The rows come in no particular order. */
extern SysScanDesc own_index_scan(Relation rel, OwnIndex which, Snapshot snapshot, int nkeys,
								  ScanKey keys);

/* A scan in the order of an index.  Without that index, the table is read and sorted. */
typedef struct OrderedScan
{
	Relation	rel;
	Snapshot	snapshot;
	TupleTableSlot *row;		/* the last that ordered_next has returned */
	Relation	index;			/* NULL if it is missing */
	SysScanDesc by_index;
	struct Tuplesortstate *sort;
	TupleTableSlot *sorted;		/* a row's index columns, followed by its tid */
} OrderedScan;

/* The keys name columns of the table, and are overwritten. */
extern OrderedScan ordered_begin(Relation rel, OwnIndex which, Snapshot snapshot, int nkeys,
								 ScanKey keys);

/* NULL at the end.  The tuple is valid until the next call. */
extern HeapTuple ordered_next(OrderedScan *scan);
extern void ordered_end(OrderedScan *scan);

#endif							/* STREAM_HEAP_INDEXES_H */
