/*
 * upgrade.h
 *	  Utility statements that cross releases.
 */
#ifndef STREAM_UPGRADE_H
#define STREAM_UPGRADE_H

#include "nodes/plannodes.h"

/* Install the utility hook.  Needs no shared memory. */
extern void strm_upgrade_init(void);

/* The statement, or a copy with today's signatures of our functions (old_signatures.c). */
extern PlannedStmt *replace_old_signatures(PlannedStmt *pstmt);

#endif							/* STREAM_UPGRADE_H */
