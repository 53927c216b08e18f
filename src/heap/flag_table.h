/*
 * flag_table.h
 *	  Writing the tables that have one column and no index, such as stream.follower.
 *
 * No trigger fires.
 */
#ifndef STREAM_HEAP_FLAG_TABLE_H
#define STREAM_HEAP_FLAG_TABLE_H

extern void table_insert_value(Oid table, Datum value);

/* Deletes the latest committed rows and this transaction's own, whatever the columns. */
extern void table_delete_rows(Oid table);

#endif							/* STREAM_HEAP_FLAG_TABLE_H */
