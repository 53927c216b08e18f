/*
 * write_mark.c
 *	  write_mark, which tells a client whether a statement has written anything.
 *
 * The worker libraries lend one connection to several handles, and must know whether a rollback
 * undoes another handle's write.  The text of a statement does not say: a view or a STABLE function
 * can hide one.  The command counter would include row locks and an UPDATE that finds no row.
 *
 * So the mark consists of the rows that the statistics count, the operations on streams, and a
 * count of whatever else may have written.  That includes settings, such as the tenant of a row
 * security policy.  The first call installs the hooks, so that other sessions do not pay for them.
 */
#include "postgres.h"

#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/objectaccess.h"
#include "executor/executor.h"
#include "fmgr.h"
#include "pgstat.h"
#include "tcop/utility.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"

#include "api/writes.h"

static uint64 other_writes;

static ExecutorEnd_hook_type next_end;
static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_access;

/* Only the heap is known to count its rows.  Views and partitioned tables have none. */
static bool
has_uncounted(List *results)
{
	ListCell   *cell;

	foreach(cell, results)
	{
		Relation	rel = ((ResultRelInfo *) lfirst(cell))->ri_RelationDesc;

		if (rel->rd_rel->relkind == RELKIND_FOREIGN_TABLE ||
			(rel->rd_tableam != NULL && rel->rd_tableam != GetHeapamTableAmRoutine()))
			return true;
	}
	return false;
}

static void
end_executor(QueryDesc *desc)
{
	if (has_uncounted(desc->estate->es_opened_result_relations) ||
		has_uncounted(desc->estate->es_tuple_routing_result_relations))
		other_writes++;
	next_end(desc);
}

/* These change no data and no setting, except through the queries that they run. */
static bool
only_reads(const Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_CopyStmt:
			return !((const CopyStmt *) statement)->is_from;
		case T_VariableSetStmt: /* SET TRANSACTION ends with its savepoint anyway */
			return ((const VariableSetStmt *) statement)->kind == VAR_SET_MULTI;
		case T_CallStmt:
		case T_ClosePortalStmt:
		case T_ConstraintsSetStmt:
		case T_DeallocateStmt:
		case T_DeclareCursorStmt:
		case T_DoStmt:
		case T_ExecuteStmt:
		case T_ExplainStmt:
		case T_FetchStmt:
		case T_LockStmt:
		case T_PrepareStmt:
		case T_TransactionStmt:
		case T_VariableShowStmt:
			return true;
		default:
			return false;
	}
}

static void
run_utility(PlannedStmt *plan, const char *sql, bool read_only_tree, ProcessUtilityContext context,
			ParamListInfo params, QueryEnvironment *env, DestReceiver *dest, QueryCompletion *done)
{
	if (!only_reads(plan->utilityStmt))
		other_writes++;
	next_utility(plan, sql, read_only_tree, context, params, env, dest, done);
}

/* The server does not show whether it has new notifications or settings. */
static void
object_accessed(ObjectAccessType access, Oid catalog, Oid object, int column, void *arg)
{
	if (access == OAT_FUNCTION_EXECUTE && (object == F_PG_NOTIFY || object == F_SET_CONFIG))
		other_writes++;
	if (next_access != NULL)
		next_access(access, catalog, object, column, arg);
}

static void
install_hooks(void)
{
	next_end = ExecutorEnd_hook != NULL ? ExecutorEnd_hook : standard_ExecutorEnd;
	ExecutorEnd_hook = end_executor;
	next_utility = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = run_utility;
	next_access = object_access_hook;
	object_access_hook = object_accessed;
}

/* A text that differs from the previous call's if the transaction has written since. */
PG_FUNCTION_INFO_V1(stream_write_mark);
Datum
stream_write_mark(PG_FUNCTION_ARGS)
{
	/* Without statistics, each statement that could have written counts. */
	CommandId	command = pgstat_track_counts ? 0 : GetCurrentCommandId(false);

	if (next_end == NULL)
		install_hooks();
	PG_RETURN_TEXT_P(cstring_to_text(psprintf(INT64_FORMAT "." UINT64_FORMAT ".%u",
											  api_rows_written(),
											  api_stream_operations() + other_writes, command)));
}
