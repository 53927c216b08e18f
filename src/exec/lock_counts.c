/*
 * lock_counts.c
 *	  What the executor counts in a plan that has SKIP LOCKED.
 *
 * The row counts are those of EXPLAIN ANALYZE.  They do not show whether a node was read to its
 * end, so LockRows nodes are wrapped to count that in ntuples2, which they do not use otherwise.
 */
#include "postgres.h"

#include "executor/instrument.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"

#include "compat.h"
#include "exec/lock_counts.h"

/* The server does not export this function.  A node that has another one is not wrapped. */
static ExecProcNodeMtd lock_next_row;

static TupleTableSlot *
lock_and_count(PlanState *node)
{
	TupleTableSlot *row = lock_next_row(node);

	if (TupIsNull(row))
		InstrCountTuples2(node, 1);
	return row;
}

static bool
wrap_locks(PlanState *node, void *unused)
{
	check_stack_depth();
	if (IsA(node, LockRowsState))
	{
		if (lock_next_row == NULL)
			lock_next_row = node->ExecProcNodeReal;
		if (node->ExecProcNodeReal == lock_next_row)
			node->ExecProcNodeReal = lock_and_count;
	}
	return planstate_tree_walker(node, wrap_locks, NULL);
}

bool
has_skipping_mark(const List *marks)
{
	ListCell   *lc;

	foreach(lc, marks)
	{
		if (lfirst_node(PlanRowMark, lc)->waitPolicy == LockWaitSkip)
			return true;
	}
	return false;
}

void
lock_counts_start(QueryDesc *desc, int eflags, ExecutorStart_hook_type start)
{
	/* A plan has an item for each function that is not built in. */
	bool		counts = desc->plannedstmt->invalItems != NIL &&
		has_skipping_mark(desc->plannedstmt->rowMarks);

	if (counts)
		desc->instrument_options |= INSTRUMENT_ROWS;
	start(desc, eflags);
	if (counts && desc->planstate != NULL)
		(void) wrap_locks(desc->planstate, NULL);
}

int64
rows_of(const PlanState *node)
{
	return (int64) (node->instrument->ntuples + node->instrument->tuplecount);
}

int64
rows_skipped(const PlanState *node)
{
	if (!IsA(node, LockRowsState) || !has_skipping_mark(((const LockRows *) node->plan)->rowMarks))
		return 0;
	return rows_of(outerPlanState(node)) - rows_of(node);
}

bool
may_have_run_out(const PlanState *node)
{
	return node->ExecProcNodeReal != lock_and_count || node->instrument->ntuples2 > 0;
}
