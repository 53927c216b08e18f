/*
 * upgrade.h
 *	  Utility statements that cross releases.
 */
#ifndef STREAM_UPGRADE_H
#define STREAM_UPGRADE_H

#include "nodes/parsenodes.h"
#include "nodes/plannodes.h"

/* Before and after ALTER EXTENSION stream UPDATE.  Neither needs shared memory. */
extern bool updates_extension(const Node *stmt);
extern void check_updated_extension(void);

/* The statement, a copy with today's signatures, or NULL if nothing is left to do (old_dumps.c). */
extern PlannedStmt *replace_old_signatures(PlannedStmt *pstmt);

/*
 * Turn a dump's GRANT or REVOKE on a function that xdeclare or xgroup_declare has replaced into one
 * on that successor, or into one without objects.  Other statements stay (merged_grants.c).
 */
extern void merge_grant(GrantStmt *stmt);

#endif							/* STREAM_UPGRADE_H */
