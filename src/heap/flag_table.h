/*
 * flag_table.h
 *	  Access to the tables that have one column and no index, such as stream.follower.
 *
 * No trigger fires.
 */
#ifndef STREAM_HEAP_FLAG_TABLE_H
#define STREAM_HEAP_FLAG_TABLE_H

typedef void (*ValueVisitor) (Datum value, bool isnull, void *arg);

/* Visits the latest committed rows and this transaction's own.  A missing table has none. */
extern void table_scan_values(Oid table, ValueVisitor visit, void *arg);

extern void table_insert_value(Oid table, Datum value);

/* Deletes the latest committed rows and this transaction's own, whatever the columns. */
extern void table_delete_rows(Oid table);

#endif							/* STREAM_HEAP_FLAG_TABLE_H */
