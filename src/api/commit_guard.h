/*
 * commit_guard.h
 *	  Refusing a job handler's COMMIT, which would acknowledge jobs that have not run.
 *
 *	1. A consuming xtake_text guards its transaction.  COMMIT and PREPARE TRANSACTION then fail,
 *	   and roll it back.
 *	2. When the jobs have run, the library sends SET LOCAL stream.allow_commit = on, and COMMIT.
 *
 * Step 2 is a setting because it then needs no privilege, whatever role the handler has switched
 * to, and a rollback to a savepoint undoes it.  It fails in a transaction without a guard: after a
 * handler's ROLLBACK AND CHAIN, the library would commit writes whose jobs will run again.
 *
 * This protects against accidents, not against the client.
 */
#ifndef STREAM_API_COMMIT_GUARD_H
#define STREAM_API_COMMIT_GUARD_H

#include "access/xact.h"

/* Define the setting. */
extern void commit_guard_init(void);

/* Guard the rest of the transaction.  Must follow api_take, whose callback passes on the events. */
extern void api_guard_commit(void);

extern void commit_guard_at_xact(XactEvent event);

#endif							/* STREAM_API_COMMIT_GUARD_H */
