/*
 * route.c
 *	  What a running plan does with the rows of a function call, on their way to its result.
 *
 * The search descends from the top of the plan, and each node amends the route for its children.
 * It runs when the call is made, because only then are the arguments and the limits known.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/syscache.h"

#include "exec/route.h"

typedef struct Search
{
	const ExprContext *econtext;	/* of the calling node; NULL: look for wrappers */
	bool		in_select_list; /* only for wrappers there */
	bool		replays;		/* a rescan returns the same rows, without a new call */
	int			nfound;
	Route		found;
} Search;

typedef struct Step
{
	Search	   *search;
	Route		route;
	bool		correlated;		/* this part of the plan runs again for each outer row */
} Step;

static void visit(PlanState *node, Step step);

/* --- the node that makes the call --- */

static bool
is_wrapper(const Node *expr)
{
	const FuncExpr *call = (const FuncExpr *) expr;
	HeapTuple	tuple;
	Oid			language;

	if (!IsA(expr, FuncExpr) || !call->funcretset || call->funcid < FirstNormalObjectId)
		return false;
	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(call->funcid));
	if (!HeapTupleIsValid(tuple))
		return false;
	language = ((Form_pg_proc) GETSTRUCT(tuple))->prolang;
	ReleaseSysCache(tuple);
	return language != ClanguageId && language != INTERNALlanguageId;
}

static bool
is_wanted(const PlanState *node, const Search *search)
{
	ListCell   *lc;

	if (search->econtext != NULL)
		return node->ps_ExprContext == search->econtext;
	if (IsA(node, ProjectSetState))
	{
		foreach(lc, node->plan->targetlist)
		{
			if (is_wrapper((Node *) lfirst_node(TargetEntry, lc)->expr))
				return true;
		}
	}
	else if (IsA(node, FunctionScanState) && !search->in_select_list)
	{
		foreach(lc, ((FunctionScan *) node->plan)->functions)
		{
			if (is_wrapper(lfirst_node(RangeTblFunction, lc)->funcexpr))
				return true;
		}
	}
	return false;
}

/* With several routes, as to a CTE with two readers, a row is lost only if all of them drop it. */
static void
add_route(Search *search, PlanState *node, Route route)
{
	Route	   *found = &search->found;

	route.node = node;
	if (node->qual != NULL)
		route.bound = NO_LIMIT;
	if (IsA(node, ProjectSetState))
	{
		const PlanState *input = outerPlanState(node);

		if (!IsA(input, ResultState) || outerPlanState(input) != NULL)
		{
			route.one_to_one = false;
			route.shared = true;
		}
		route.repeats = false;
	}
	if (search->nfound++ == 0)
	{
		*found = route;
		return;
	}
	found->limit = Max(found->limit, route.limit);
	found->buffer_limit = Max(found->buffer_limit, route.buffer_limit);
	found->bound = NO_LIMIT;
	found->shared &= route.shared;
	found->absorbed |= route.absorbed;
	found->buffered &= route.buffered;
	found->one_to_one = false;
	found->in_subplan &= route.in_subplan;
	found->repeats &= route.repeats;
	found->loop = NULL;
}

/* --- the nodes above it --- */

static void
pass_buffer(Route *route)
{
	route->buffer_limit = route->limit;
	route->buffered = !route->absorbed;
}

static void
absorb(Step *step)
{
	step->route.limit = step->route.buffer_limit = NO_LIMIT;
	step->route.absorbed = true;
	step->route.shared = step->route.buffered = step->route.repeats = false;
}

/* The number of rows that a Limit node returns at most. */
static int64
limit_count(const LimitState *node)
{
	const Const *count = (Const *) ((Limit *) node->ps.plan)->limitCount;

	if (node->lstate != LIMIT_INITIAL)
		return node->noCount ? NO_LIMIT : node->count;

	/* Another reader of the same CTE, or a wrapper that has not been called yet. */
	if (count == NULL || !IsA(count, Const) || count->constisnull)
		return NO_LIMIT;
	return DatumGetInt64(count->constvalue);
}

static void
pass_limit(const LimitState *node, Step *step)
{
	Route	   *route = &step->route;
	int64		count = limit_count(node);

	route->limit = Min(route->limit, count);
	route->repeats |= step->correlated && count != NO_LIMIT;
	if (node->offset == 0 && node->limitOption == LIMIT_OPTION_COUNT)
		route->bound = Min(route->bound, count);
	else
		route->bound = NO_LIMIT;
}

/* Amend the route for the children of the node. */
static void
pass_node(const PlanState *node, Step *step)
{
	/* These keep their rows for a rescan. */
	if (IsA(node, MaterialState) || IsA(node, SortState) || IsA(node, CteScanState))
		step->route.loop = NULL;

	switch (nodeTag(node))
	{
		case T_LimitState:
			pass_limit((const LimitState *) node, step);
			return;
		case T_ResultState:
		case T_SubqueryScanState:
		case T_CteScanState:
		case T_MaterialState:
			if (node->qual != NULL)
				step->route.bound = NO_LIMIT;
			return;
		case T_AggState:
			if (((Agg *) node->plan)->aggstrategy == AGG_PLAIN)
				absorb(step);
			else
				pass_buffer(&step->route);
			break;
		case T_ModifyTableState:
			absorb(step);
			break;
		case T_SortState:
		case T_IncrementalSortState:
		case T_HashState:
		case T_SetOpState:
		case T_WindowAggState:
			pass_buffer(&step->route);
			break;
		default:
			step->route.shared |= step->route.limit != NO_LIMIT;
			break;
	}
	step->route.bound = NO_LIMIT;
	step->route.one_to_one = false;
}

/* The inner side is read again for each outer row, so it is a buffer unless it makes new calls. */
static void
visit_inner_loop(PlanState *node, Step step)
{
	bool		correlated = ((NestLoop *) node->plan)->nestParams != NIL;

	if (!correlated || step.search->replays)
		pass_buffer(&step.route);
	step.correlated |= correlated;
	if (!correlated && ((NestLoopState *) node)->js.joinqual != NULL)
		step.route.loop = node;
	visit(innerPlanState(node), step);
}

static void
visit_subplans(const List *subplans, bool per_row, Step step)
{
	ListCell   *lc;

	foreach(lc, subplans)
	{
		const SubPlanState *state = lfirst_node(SubPlanState, lc);
		const SubPlan *plan = state->subplan;
		Step		inner = step;

		/* A CTE is reached through its readers. */
		if (plan->subLinkType == CTE_SUBLINK)
			continue;
		absorb(&inner);
		inner.route.bound = NO_LIMIT;
		inner.route.one_to_one = false;
		inner.route.loop = NULL;
		inner.route.in_subplan |= per_row;
		inner.correlated |= plan->parParam != NIL;
		if (plan->subLinkType == EXISTS_SUBLINK)
			inner.route.limit = 1;
		else if (plan->subLinkType == EXPR_SUBLINK)
			inner.route.repeats = inner.correlated;
		visit(state->planstate, inner);
	}
}

static bool
is_subplan(const List *subplans, const PlanState *node)
{
	ListCell   *lc;

	foreach(lc, subplans)
	{
		if (lfirst_node(SubPlanState, lc)->planstate == node)
			return true;
	}
	return false;
}

typedef struct Children
{
	PlanState  *parent;
	Step		step;
} Children;

static bool
visit_child(PlanState *child, void *arg)
{
	Children   *children = arg;
	PlanState  *parent = children->parent;

	if (is_subplan(parent->initPlan, child) || is_subplan(parent->subPlan, child))
		return false;
	if (IsA(parent, NestLoopState) && child == innerPlanState(parent))
		visit_inner_loop(parent, children->step);
	else
		visit(child, children->step);
	return false;
}

/* Replaces the method of a Memoize node, whose result slot has a fixed type. */
static TupleTableSlot *
skip_cache(PlanState *node)
{
	TupleTableSlot *row = ExecProcNode(outerPlanState(node));

	return TupIsNull(row) ? NULL : ExecCopySlot(node->ps_ResultTupleSlot, row);
}

static void
visit(PlanState *node, Step step)
{
	Search	   *search = step.search;
	Children	children = {node, step};
	int			nfound = search->nfound;

	check_stack_depth();
	if (is_wanted(node, search))
	{
		add_route(search, node, step.route);
		if (search->econtext != NULL)
			return;
	}
	visit_subplans(node->initPlan, false, step);
	visit_subplans(node->subPlan, true, step);
	pass_node(node, &children.step);
	(void) planstate_tree_walker(node, visit_child, &children);
	if (IsA(node, CteScanState))
	{
		/* It is evaluated once, and its readers repeat rows as a join would. */
		children.step.correlated = children.step.route.repeats = false;
		children.step.route.in_subplan = false;
		visit(((CteScanState *) node)->cteplanstate, children.step);
	}
	if (IsA(node, MemoizeState) && search->nfound > nfound && node->ExecProcNodeReal != skip_cache)
		ExecSetExecProcNode(node, skip_cache);
}

static Route
find_route(const QueryDesc *query, Search *search, int64 bound)
{
	Step		top = {
		search, {.limit = NO_LIMIT, .buffer_limit = NO_LIMIT, .bound = bound, .one_to_one = true}
	};
	ListCell   *lc;

	visit(query->planstate, top);

	/* Data-modifying CTEs run to their end whether they have readers or not. */
	foreach(lc, query->estate->es_auxmodifytables)
	{
		visit(lfirst(lc), top);
	}
	return search->found;
}

static bool
has_exec_param(Node *expr, void *unused)
{
	if (expr != NULL && IsA(expr, Param))
		return ((Param *) expr)->paramkind == PARAM_EXEC;
	return expression_tree_walker(expr, has_exec_param, NULL);
}

Route
route_of_call(const QueryDesc *query, FunctionCallInfo fcinfo, int64 bound)
{
	Search		search = {.econtext = ((ReturnSetInfo *) fcinfo->resultinfo)->econtext};
	Route		route;

	if (query->planstate->ps_ExprContext != search.econtext)
		search.replays = !has_exec_param(fcinfo->flinfo->fn_expr, NULL);
	route = find_route(query, &search, bound);
	route.repeats &= search.replays;
	return route;
}

Route
route_of_wrapper(const QueryDesc *query, bool in_select_list)
{
	Search		search = {.in_select_list = in_select_list};

	return find_route(query, &search, NO_LIMIT);
}

static bool
has_rechecked(PlanState *node, void *unused)
{
	if (IsA(node, ModifyTableState) && ((ModifyTableState *) node)->mt_epqstate.recheckestate)
		return true;
	if (IsA(node, LockRowsState) && ((LockRowsState *) node)->lr_epqstate.recheckestate)
		return true;
	return planstate_tree_walker(node, has_rechecked, NULL);
}

bool
plan_has_rechecked(const QueryDesc *query)
{
	return has_rechecked(query->planstate, NULL);
}
