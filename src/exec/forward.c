/*
 * forward.c
 *	  Whether a plan passes the data of its rows to a write or a function.
 */
#include "postgres.h"

#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/lsyscache.h"

#include "exec/forward.h"

typedef struct Search
{
	bool		per_row;
	Recipient	found;
} Search;

/* An aggregate keeps its input if it builds an array, a string or JSON in an internal state. */
static bool
has_row_data(Node *expr, void *arg)
{
	if (expr == NULL)
		return false;
	if (IsA(expr, Aggref))
	{
		const Aggref *aggregate = (Aggref *) expr;

		return aggregate->aggtranstype == INTERNALOID && aggregate->aggtype != NUMERICOID &&
			get_typlen(aggregate->aggtype) < 0;
	}
	return IsA(expr, Var) || (IsA(expr, Param) && ((Param *) expr)->paramkind == PARAM_EXEC) ||
		expression_tree_walker(expr, has_row_data, arg);
}

static bool
find_recipient(Node *expr, void *arg)
{
	Search	   *search = arg;
	const FuncExpr *call = expr != NULL && IsA(expr, FuncExpr) ? (FuncExpr *) expr : NULL;

	if (search->found == RECIPIENT_XNACK)
		return true;
	if (call != NULL && func_volatile(call->funcid) == PROVOLATILE_VOLATILE &&
		(search->per_row ? call->args != NIL : has_row_data((Node *) call->args, NULL)))
	{
		/* This includes xnack_owned.  A namesake in another schema only makes checks stricter. */
		const char *name = get_func_name(call->funcid);

		search->found = strstr(name, "xnack") == name ? RECIPIENT_XNACK : RECIPIENT_CODE;
	}
	return expression_tree_walker(expr, find_recipient, arg);
}

/* Search the node, and if asked, the function in FROM at the bottom of its plan. */
static void
search_plan(const Plan *plan, bool to_bottom, Search *search)
{
	(void) find_recipient((Node *) plan->targetlist, search);
	while (to_bottom && outerPlan(plan) != NULL)
		plan = outerPlan(plan);
	if (IsA(plan, FunctionScan))
		(void) find_recipient((Node *) ((const FunctionScan *) plan)->functions, search);
}

Recipient
recipient_of(const Step *step, bool per_row)
{
	const Plan *plan = step->up->node->plan;
	Search		search = {per_row, IsA(plan, ModifyTable) ? RECIPIENT_CODE : RECIPIENT_NONE};
	ListCell   *lc;

	search_plan(plan, step->subplan != NULL, &search);

	/* A lateral or correlated subquery gets the rows as parameters. */
	if (IsA(plan, NestLoop) && outerPlan(plan) == step->node->plan &&
		((const NestLoop *) plan)->nestParams != NIL)
		search_plan(innerPlan(plan), true, &search);
	foreach(lc, step->up->node->subPlan)
	{
		const SubPlanState *subquery = lfirst(lc);

		if (has_row_data((Node *) subquery->subplan->args, NULL))
			search_plan(subquery->planstate->plan, true, &search);
	}
	return search.found;
}

const Node *
forwarding_condition(Aggref *aggregate)
{
	Search		search = {0};
	Expr	   *condition = aggregate->aggfilter;
	Expr	   *value;

	if (aggregate->args == NIL)
		return NULL;
	value = linitial_node(TargetEntry, aggregate->args)->expr;
	if (condition == NULL && IsA(value, CaseExpr))
	{
		const CaseWhen *first = linitial(((CaseExpr *) value)->args);

		condition = first->expr;
		value = first->result;
	}
	(void) find_recipient((Node *) value, &search);
	if (search.found == RECIPIENT_CODE ||
		(has_row_data((Node *) aggregate, NULL) && has_row_data((Node *) value, NULL)))
		return (Node *) condition;
	return NULL;
}

bool
is_forwarded(const Step *step)
{
	for (; step->up != NULL; step = step->up)
	{
		const Plan *plan = step->up->node->plan;
		Recipient	recipient = recipient_of(step, false);

		if (step->subplan != NULL && step->subplan->subLinkType != ARRAY_SUBLINK &&
			step->subplan->subLinkType != EXPR_SUBLINK)
			return false;
		if (recipient != RECIPIENT_NONE)
			return recipient == RECIPIENT_CODE;
		if (IsA(plan, Limit) || !has_row_data((Node *) plan->targetlist, NULL))
			return false;
	}
	return false;
}
