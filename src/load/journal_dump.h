/*
 * journal_dump.h
 *	  The table stream.journal_dump, which stands for both journal tables in a dump.
 *
 * pg_dump keeps its lock on every table that it has read.  On a standby, a lock on a journal table
 * would stall the replay of its truncation and get the dump cancelled.  So the journal tables are
 * not dumped themselves:
 *
 *	1. pg_dump reads stream.journal_dump, which is empty and never truncated.
 *	2. That table's dump condition adds the rows of stream.journal_rows().  It reads only the tables
 *	   that the dump's states need, which feedback protects, and releases their locks.
 *	3. In a restore, the guard trigger redirects each row to its journal table.
 *
 * DISABLE TRIGGER has no effect on that trigger, unless the server has not preloaded the library.
 * Rows that stay in the table for that reason are moved before the first load.
 *
 * For the catalog and some other tables, nothing else in a dump tells one that was left out from an
 * empty one.  So step 2 adds a *table marker* for each that has rows: a marker with a negative
 * generation.
 */
#ifndef STREAM_JOURNAL_DUMP_H
#define STREAM_JOURNAL_DUMP_H

#include "heap/heap.h"

/* The bit that stands for the table marker with this generation, or 0 for any other marker. */
extern uint32 journal_dump_marker_bit(int32 generation);

/* Of the tables with these markers, the name of one that the restore has not filled; or NULL. */
extern const char *journal_dump_left_out(uint32 markers);

/* For a row that is about to be inserted into rel.  True if it has gone to the journal instead. */
extern bool journal_dump_redirect(Relation rel, HeapTuple row);

/* Raise 55000 if the table has rows, and request a worker to move them. */
extern void journal_dump_require_empty(void);

/* Move its rows to the journal.  False if there are none; otherwise commit before loading. */
extern bool journal_dump_drain(Db *db);

#endif							/* STREAM_JOURNAL_DUMP_H */
