/*
 * fixed.c
 *	  The parts of expressions that read no entry, computed at most once for each scan.
 *
 * Each part becomes a parameter with a callback.  So it is computed only when an entry first needs
 * it, and raises no error that a CASE or an earlier condition prevents.
 */
#include "postgres.h"

#include "executor/execExpr.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"

#include "column/fixed.h"
#include "compat.h"

FixedPart *
fixed_part(FixedParts *parts, Node *expr)
{
	FixedPart  *part;

	for (int i = 0; i < list_length(parts->all); i++)
		if (equal(((FixedPart *) list_nth(parts->all, i))->source, expr))
			return list_nth(parts->all, i);
	part = palloc(sizeof(FixedPart));
	*part = (FixedPart) {.source = expr, ExecInitExpr((Expr *) expr, NULL), parts->context};
	parts->all = lappend(parts->all, part);
	return part;
}

void
fixed_forget(FixedParts *parts)
{
	MemoryContextReset(parts->context);
	for (int i = 0; i < list_length(parts->all); i++)
		((FixedPart *) list_nth(parts->all, i))->known = false;
}

void
fixed_compute(FixedPart *part, ExprContext *econtext)
{
	Datum		value = ExecEvalExprSwitchContext(part->expr, econtext, &part->value.isnull);
	MemoryContext before = MemoryContextSwitchTo(part->context);
	int16		typlen;
	bool		byval;

	get_typlenbyval(exprType(part->source), &typlen, &byval);
	part->value.value = part->value.isnull ? 0
		: typlen == -1 ? PointerGetDatum(PG_DETOAST_DATUM_COPY(value))
		: datumCopy(value, byval, typlen);
	part->known = true;
	MemoryContextSwitchTo(before);
}

/* --- inside an expression --- */

typedef struct Supplied
{
	FixedSupplier supply;
	void	   *arg;
} Supplied;

/* A function may assume that a bare parameter never changes, but these do. */
static Node *
make_param(const Node *like, int id)
{
	Param	   *param = makeNode(Param);

	param->paramkind = PARAM_EXTERN;
	param->paramid = id;
	param->paramtype = exprType(like);
	param->paramtypmod = exprTypmod(like);
	param->paramcollid = exprCollation(like);
	return (Node *) makeRelabelType((Expr *) param, param->paramtype, param->paramtypmod,
									param->paramcollid, COERCE_IMPLICIT_CAST);
}

/* Their numbers are negative. */
Node *
fixed_placeholder(FixedParts *parts, const Node *like, FixedSupplier supply, void *arg)
{
	Supplied   *supplied = palloc(sizeof(Supplied));

	*supplied = (Supplied) {supply, arg};
	parts->supplied = lappend(parts->supplied, supplied);
	return make_param(like, -list_length(parts->supplied));
}

/* Does it read a column, or a value that an enclosing expression supplies? */
static bool
varies(Node *node, void *unused)
{
	return node != NULL && (IsA(node, Var) || IsA(node, CaseTestExpr) ||
							(IsA(node, Param) && ((Param *) node)->paramid < 0) ||
							expression_tree_walker(node, varies, NULL));
}

/* Other nodes cost little beyond their arguments, and some are no expressions of their own. */
static bool
is_worth_keeping(const Node *node)
{
	return IsA(node, FuncExpr) || IsA(node, OpExpr) || IsA(node, CoerceViaIO) ||
		IsA(node, SQLValueFunction) || IsA(node, ArrayExpr) || IsA(node, Param);
}

static Node *
replace_parts(Node *node, void *arg)
{
	FixedParts *parts = arg;
	FixedPart  *part;
	int			id = 0;

	if (node == NULL || !is_worth_keeping(node) || varies(node, NULL))
		return expression_tree_mutator(node, replace_parts, arg);
	part = fixed_part(parts, node);
	while (list_nth(parts->all, id) != part)
		id++;
	return make_param(node, id);
}

static void
evaluate_placeholder(ExprState *state, ExprEvalStep *step, ExprContext *econtext)
{
	const Supplied *supplied = step->d.cparam.paramarg;

	supplied->supply(supplied->arg, step->resvalue, step->resnull);
}

static void
evaluate_param(ExprState *state, ExprEvalStep *step, ExprContext *econtext)
{
	NullableDatum value = fixed_value(step->d.cparam.paramarg, econtext);

	*step->resvalue = value.value;
	*step->resnull = value.isnull;
}

static void
compile_param(ParamListInfo params, Param *param, ExprState *state, Datum *value, bool *isnull)
{
	const FixedParts *parts = params->paramCompileArg;
	ExprEvalStep step = {.opcode = EEOP_PARAM_CALLBACK, .resvalue = value, .resnull = isnull};

	step.d.cparam.paramfunc = param->paramid < 0 ? evaluate_placeholder : evaluate_param;
	step.d.cparam.paramarg = param->paramid < 0 ? list_nth(parts->supplied, -param->paramid - 1)
		: list_nth(parts->all, param->paramid);
	ExprEvalPushStep(state, &step);
}

ExprState *
fixed_init_expr(FixedParts *parts, Node *expr)
{
	ParamListInfo params = makeParamList(0);

	params->paramCompile = compile_param;
	params->paramCompileArg = parts;
	return ExecInitExprWithParams((Expr *) replace_parts(expr, parts), params);
}
