/*
 * upgrade.h
 *	  Utility statements that cross releases.
 */
#ifndef STREAM_UPGRADE_H
#define STREAM_UPGRADE_H

#include "nodes/parsenodes.h"

/* Install the utility hook.  Needs no shared memory. */
extern void strm_upgrade_init(void);

/* Replace the signatures of 0.1.0 in a GRANT or REVOKE on functions (old_signatures.c). */
extern void replace_old_signatures(GrantStmt *stmt);

#endif							/* STREAM_UPGRADE_H */
