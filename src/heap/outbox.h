/*
 * outbox.h
 *	  The table stream.outbox, through which published entries reach logical decoding.
 *
 * Its rows matter only as WAL records.  They are never deleted; the table gets new storage
 * instead, which is not decoded and waits for no snapshot.
 */
#ifndef STREAM_JOURNAL_OUTBOX_H
#define STREAM_JOURNAL_OUTBOX_H

#include "utils/rel.h"

enum
{
	Anum_outbox_stream = 1,
	Anum_outbox_id,
	Anum_outbox_fields,
	Natts_outbox = Anum_outbox_fields
};

/* InvalidOid before ALTER EXTENSION UPDATE. */
extern Oid	outbox_oid(void);

/* 55000 if the table is missing or has other columns. */
extern Relation outbox_open(void);
extern void outbox_close(Relation rel);
extern void outbox_check_columns(Relation rel);

/* Fires no trigger. */
extern void outbox_insert(Relation rel, Datum *values);

/* Discard all rows, if there are any.  Waits for the transactions that are inserting. */
extern void outbox_empty(void);

/* In a replication worker: is it making the initial copy of the table? */
extern bool outbox_in_initial_copy(Relation rel);

#endif							/* STREAM_JOURNAL_OUTBOX_H */
