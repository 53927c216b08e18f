/*
 * guarded.c
 *	  Which values may be evaluated before the conditions that guard them.
 *
 *		($1 = 'today' AND at >= current_date) OR ($1 <> 'today' AND at >= now() - $1::interval)
 *
 * A filter never reaches the cast for 'today', but a scan evaluates all its bounds when it begins.
 * An expression without parameters and columns is safe, because the planner evaluates it too, for
 * its estimates.
 */
#include "postgres.h"

#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"

#include "compat.h"
#include "plan/guarded.h"

static bool
has_input(Node *node, void *unused)
{
	if (node == NULL)
		return false;
	return IsA(node, Param) || IsA(node, Var) || IsA(node, PlaceHolderVar) ||
		expression_tree_walker(node, has_input, unused);
}

/* Such a parameter runs its subquery when it is first read. */
static bool
is_subquery_result(const PlannerInfo *root, const Param *param)
{
	for (; root != NULL && param->paramkind == PARAM_EXEC; root = root->parent_root)
	{
		for (int i = 0; i < list_length(root->init_plans); i++)
		{
			const SubPlan *plan = list_nth(root->init_plans, i);

			if (list_member_int(plan->setParam, param->paramid))
				return true;
		}
	}
	return false;
}

bool
value_may_fail(PlannerInfo *root, Node *value)
{
	if (IsA(value, RelabelType))
		return value_may_fail(root, (Node *) ((RelabelType *) value)->arg);
	if (IsA(value, Param))
		return is_subquery_result(root, (Param *) value);
	if (IsA(value, ArrayExpr) && !((ArrayExpr *) value)->multidims)
	{
		const List *elements = ((ArrayExpr *) value)->elements;

		for (int i = 0; i < list_length(elements); i++)
		{
			if (value_may_fail(root, list_nth(elements, i)))
				return true;
		}
		return false;
	}
	return !IsA(value, Var) && has_input(value, NULL);
}

/* By now, the columns of outer queries and of subqueries have become such parameters. */
static bool
has_other_level(Node *node, void *unused)
{
	if (node == NULL)
		return false;
	return (IsA(node, Param) && ((Param *) node)->paramkind == PARAM_EXEC) ||
		expression_tree_walker(node, has_other_level, unused);
}

bool
may_be_guard(PlannerInfo *root, Index relid, Node *condition)
{
	return !bms_equal(pull_varnos(root, condition), bms_make_singleton((int) relid)) ||
		has_other_level(condition, NULL);
}
