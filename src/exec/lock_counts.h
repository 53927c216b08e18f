/*
 * lock_counts.h
 *	  What the executor counts in a plan that has SKIP LOCKED.
 */
#ifndef STREAM_LOCK_COUNTS_H
#define STREAM_LOCK_COUNTS_H

#include "executor/executor.h"

/* Start the executor with `start`, and have it count if the plan could skip rows and consume. */
extern void lock_counts_start(QueryDesc *desc, int eflags, ExecutorStart_hook_type start);

/* Does one of these PlanRowMarks have SKIP LOCKED? */
extern bool has_skipping_mark(const List *marks);

/* The rows that the node has returned in all its runs. */
extern int64 rows_of(const PlanState *node);

/* A row that another transaction has just deleted, or changed so that it fails, counts as well. */
extern int64 rows_skipped(const PlanState *node);

/* May the LockRows node have been asked for more rows than it could lock, in any of its runs? */
extern bool may_have_run_out(const PlanState *node);

#endif							/* STREAM_LOCK_COUNTS_H */
