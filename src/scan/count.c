/*
 * count.c
 *	  Marking the group reads whose count was written out.
 *
 * Without a count, a consuming call is rejected in a plan that drops rows after a sort.  Once the
 * planner has filled in the defaults, count => 100 looks as if it had been omitted.
 */
#include "postgres.h"

#include "access/transam.h"
#include "nodes/extensible.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/planner.h"

#include "compat.h"
#include "exec/consumption.h"
#include "scan/callscan.h"
#include "scan/scan.h"
#include "sqlfn/sqlfn.h"

static planner_hook_type next_planner;

/* The index of the function's count argument; -1 if it is not a group read. */
static int
count_argument(const FuncExpr *call)
{
	PGFunction	address;

	if (!call->funcretset || call->funcid < FirstUnpinnedObjectId || list_length(call->args) < 4)
		return -1;
	address = call_address(call);
	if (address == stream_xconsume)
		return 3;
	return address == stream_xreadgroup || address == stream_xreadgroup_many ||
		address == stream_xreadgroup_bounded ? 4 : -1;
}

static void
mark_call(FuncExpr *call)
{
	int			wanted = count_argument(call);
	ListCell   *lc;

	if (wanted < 0)
		return;
	foreach(lc, call->args)
	{
		Node	   *arg = lfirst(lc);

		if (wanted == (IsA(arg, NamedArgExpr) ? ((NamedArgExpr *) arg)->argnumber
					   : foreach_current_index(lc)))
			call->funcformat = COUNT_WAS_GIVEN;
	}
}

/* Every query of the database comes here, so expressions are searched only if they may hold one. */
static bool
mark_calls(Node *node, void *unused)
{
	if (node == NULL)
		return false;
	if (IsA(node, Query))
	{
		Query	   *query = (Query *) node;

		if (query->hasSubLinks || query->hasTargetSRFs || query->cteList != NIL)
			return query_tree_walker(query, mark_calls, NULL, QTW_IGNORE_JOINALIASES);
		return range_table_walker(query->rtable, mark_calls, NULL, QTW_IGNORE_JOINALIASES);
	}
	if (IsA(node, FuncExpr))
		mark_call((FuncExpr *) node);
	return expression_tree_walker(node, mark_calls, NULL);
}

static PlannedStmt *
plan_query(Query *query, const char *source, int options, ParamListInfo params PLANNER_PARAMS)
{
	(void) mark_calls((Node *) query, NULL);
	return next_planner(query, source, options, params PLANNER_ARGS);
}

void
strm_count_init(void)
{
	consumption_init();
	next_planner = planner_hook != NULL ? planner_hook : standard_planner;
	planner_hook = plan_query;
}
