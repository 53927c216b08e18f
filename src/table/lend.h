/*
 * lend.h
 *	  What src/column needs of foreign tables.
 */
#ifndef STREAM_TABLE_LEND_H
#define STREAM_TABLE_LEND_H

#include "plan/search.h"
#include "table/table.h"

/* A ColumnPart, whose argument is the TableDef. */
extern EntryPart table_entry_part(const Var *column, void *def);

/*
 * A new path that reads the range forward, and the entries in that.  NULL if the relation is no
 * such table, or has a list of ids.
 */
extern Path *table_plain_path(PlannerInfo *root, RelOptInfo *rel, const TableDef **def,
							  double *entries);

/* Does this path of such a table also read forward, and depend on no join? */
extern bool table_path_is_plain(const Path *path);

/* Prepares the scan of such a path to be driven from outside. */
extern Search *table_lend(PlanState *node, const TableDef **def);

/* Where row_look leaves the values of the wanted fields, in their order.  NULL: there is none. */
extern const uint8 *const *row_found(const RowMaker *m);

#endif							/* STREAM_TABLE_LEND_H */
