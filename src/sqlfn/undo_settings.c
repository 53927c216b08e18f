/*
 * undo_settings.c
 *	  undo_settings, which keeps one job's SET LOCAL from the next job of its transaction.
 *
 * SQL cannot do that.  Only a rollback restores settings, and pg_settings does not list custom
 * ones such as the tenant of a row security policy.
 *
 * The call skips the checks of SET.  So only a client may make it, which could as well send
 * ROLLBACK TO, and never an expression that somebody runs under a weaker role.
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/guc.h"

#include "exec/run.h"

/* Is the call all that a statement of the client consists of? */
static bool
is_whole_statement(FunctionCallInfo fcinfo)
{
	const Run  *run = run_current();
	const Plan *plan;

	if (run == NULL || run->caller != NULL ||
		(run->dest->mydest != DestRemote && run->dest->mydest != DestRemoteExecute))
		return false;
	plan = run->desc->plannedstmt->planTree;
	return IsA(plan, Result) && outerPlan(plan) == NULL && plan->qual == NIL &&
		((const Result *) plan)->resconstantqual == NULL &&
		run->desc->plannedstmt->subplans == NIL && list_length(plan->targetlist) == 1 &&
		(Node *) linitial_node(TargetEntry, plan->targetlist)->expr == fcinfo->flinfo->fn_expr;
}

/* Restore the settings as ROLLBACK TO the innermost savepoint would, and keep all else. */
PG_FUNCTION_INFO_V1(stream_undo_settings);
Datum
stream_undo_settings(PG_FUNCTION_ARGS)
{
	bool		was_read_only = XactReadOnly;
	int			level = NewGUCNestLevel() - 1;

	AtEOXact_GUC(true, level + 1);

	/* A function with a SET clause has its own level, which is not ours to undo. */
	if (!IsSubTransaction() || level != GetCurrentTransactionNestLevel() || IsInParallelMode() ||
		InLocalUserIdChange() || InSecurityRestrictedOperation())
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("undo_settings must be called directly within a savepoint")));
	if (!is_whole_statement(fcinfo))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("undo_settings must be a statement of its own"),
				 errdetail("It cannot be called by a function or as part of a query."),
				 errhint("Send \"SELECT stream.undo_settings()\" from the client.")));
	AtEOXact_GUC(false, level);
	(void) NewGUCNestLevel();

	/* The error aborts the subtransaction, so nothing can be written in it. */
	if (was_read_only && !XactReadOnly)
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("undo_settings cannot make a read-only subtransaction writable"),
				 errhint("Release the savepoint, or roll back to it.")));
	PG_RETURN_VOID();
}
