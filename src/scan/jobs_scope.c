/*
 * jobs_scope.c
 *	  Letting a query that searches xjobs see all jobs.
 *
 * xjobs applies its count before the query tests a condition.  With the default count, a job
 * beyond it would look finished.  So the plan lifts that count when the query tests anything but
 * the state.  A query that only lists, or counts by state, gets the first jobs of each state.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "catalog/pg_type.h"
#include "commands/explain.h"
#include "nodes/extensible.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "optimizer/paths.h"

#include "api/jobs.h"
#include "scan/callscan.h"
#include "scan/scan.h"
#include "sqlfn/sqlfn.h"

#define XJOBS_NARGS		4		/* the last is the count */
#define STATE_COLUMN	1

static set_rel_pathlist_hook_type next_hook;

/* By now the call no longer shows whether the default was written out. */
static bool
is_default_call(const Node *expr)
{
	const FuncExpr *call = (const FuncExpr *) expr;
	const Const *count;

	if (!IsA(expr, FuncExpr) || !call->funcretset || list_length(call->args) != XJOBS_NARGS)
		return false;
	count = llast(call->args);
	return IsA(count, Const) && count->consttype == INT8OID && !count->constisnull &&
		DatumGetInt64(count->constvalue) == JOBS_DEFAULT_COUNT &&
		call_address(call) == stream_xjobs;
}

static bool
uses_more_than_state(Node *expr, const RelOptInfo *rel)
{
	Bitmapset  *columns = NULL;

	pull_varattnos(expr, rel->relid, &columns);
	columns = bms_del_member(columns, STATE_COLUMN - FirstLowInvalidHeapAttributeNumber);
	return !bms_is_empty(columns);
}

/* Is there an aggregate that tests rows, such as bool_or or one with FILTER? */
static bool
has_testing_aggregate(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, Aggref))
		return ((Aggref *) node)->aggfilter != NULL || ((Aggref *) node)->aggtype == BOOLOID;
	return expression_tree_walker(node, has_testing_aggregate, context);
}

/* Is there an EXISTS, IN, ANY or ALL? */
static bool
has_testing_sublink(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, SubLink))
		return exprType(node) == BOOLOID;
	return expression_tree_walker(node, has_testing_sublink, context);
}

/* Can this query test the rows that one of its subqueries returns? */
static bool
tests_subquery_rows(const Query *q)
{
	const List *from = q->jointree->fromlist;

	return q->jointree->quals != NULL || q->havingQual != NULL || q->setOperations != NULL ||
		list_length(from) > 1 || (from != NIL && !IsA(linitial(from), RangeTblRef)) ||
		(q->cteList != NIL && q->hasSubLinks) ||
		has_testing_sublink((Node *) q->targetList, NULL) ||
		(from != NIL && has_testing_aggregate((Node *) q->targetList, NULL));
}

static bool
is_searched(const PlannerInfo *root, const RelOptInfo *rel)
{
	const ListCell *cell;

	foreach(cell, rel->baserestrictinfo)
	{
		if (uses_more_than_state((Node *) lfirst_node(RestrictInfo, cell)->clause, rel))
			return true;
	}
	if (!uses_more_than_state((Node *) rel->reltarget->exprs, rel))
		return false;
	if (rel->joininfo != NIL || rel->has_eclass_joins || root->parse->havingQual != NULL ||
		has_testing_aggregate((Node *) root->parse->targetList, NULL))
		return true;
	for (root = root->parent_root; root != NULL; root = root->parent_root)
		if (tests_subquery_rows(root->parse))
			return true;
	return false;
}

static void
lift_default_count(PlannerInfo *root, RelOptInfo *rel, Index rti, RangeTblEntry *rte)
{
	const ListCell *cell;

	if (next_hook != NULL)
		next_hook(root, rel, rti, rte);
	if (rte->rtekind != RTE_FUNCTION)
		return;
	foreach(cell, rte->functions)
	{
		RangeTblFunction *function = lfirst_node(RangeTblFunction, cell);

		if (is_default_call(function->funcexpr) && is_searched(root, rel))
		{
			function->funcexpr = copyObject(function->funcexpr);
			llast(((FuncExpr *) function->funcexpr)->args) = makeNullConst(INT8OID, -1, InvalidOid);
		}
	}
}

void
strm_jobs_scope_init(void)
{
	next_hook = set_rel_pathlist_hook;
	set_rel_pathlist_hook = lift_default_count;
}
