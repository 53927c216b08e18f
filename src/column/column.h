/*
 * column.h
 *	  Scans that read entries field by field, and aggregate them.  See the README.
 */
#ifndef STREAM_COLUMN_H
#define STREAM_COLUMN_H

#include "nodes/extensible.h"
#include "nodes/pathnodes.h"

/* The only member of a plan's custom_private is the number of keys, or else one of these. */
#define MAKES_ROWS		(-1)
#define SELECTS_ENTRIES	(-2)	/* of which the scan makes the rows */

/* node.c */
extern const CustomScanMethods column_plan_methods;
extern void column_init(void);

/* paths.c */
extern void add_column_rows_path(PlannerInfo *root, RelOptInfo *rel);
extern void add_column_groups_path(PlannerInfo *root, RelOptInfo *rel, RelOptInfo *grouped,
								   const GroupPathExtraData *extra);

#endif							/* STREAM_COLUMN_H */
