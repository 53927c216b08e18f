/*
 * fence.h
 *	  Refusing changes to a fenced database, and tracking where clients' changes end.
 */
#ifndef STREAM_XACT_FENCE_H
#define STREAM_XACT_FENCE_H

#include "store/store.h"

/* Set in background workers, whose changes a promoted follower would make by itself. */
extern bool strm_changes_repeatable;

/* From _PG_init, before strm_xact_init, so that its callback runs after that one. */
extern void strm_fence_init(void);

/* A command is about to change streams.  25006 if the database is fenced. */
extern void strm_fence_admit(void);

/* After the fence has committed: wait for the transactions that may not have seen it. */
extern void strm_fence_wait_for_writers(void);

#endif							/* STREAM_XACT_FENCE_H */
