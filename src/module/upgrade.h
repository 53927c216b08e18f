/*
 * upgrade.h
 *	  Utility statements that cross releases.
 */
#ifndef STREAM_UPGRADE_H
#define STREAM_UPGRADE_H

#include "nodes/plannodes.h"

/* Before and after ALTER EXTENSION stream UPDATE.  Neither needs shared memory. */
extern bool updates_extension(const Node *stmt);
extern void check_updated_extension(void);

/* The statement, a copy with today's signatures, or NULL if nothing is left to do (old_dumps.c). */
extern PlannedStmt *replace_old_signatures(PlannedStmt *pstmt);

#endif							/* STREAM_UPGRADE_H */
