/*
 * wanted.c
 *	  The field value that a query searches for, so that its scan can skip nodes.
 */
#include "postgres.h"

#include "catalog/pg_operator.h"
#include "executor/executor.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "scan/wanted.h"

extern Datum stream_streamfields_get(PG_FUNCTION_ARGS);

static bool
is_field_of(const Node *expr, Index relid)
{
	const OpExpr *op = (const OpExpr *) expr;
	FmgrInfo	function;

	if (!IsA(expr, OpExpr) || !IsA(linitial(op->args), Var) ||
		linitial_node(Var, op->args)->varno != (int) relid)
		return false;
	fmgr_info(op->opfuncid, &function);
	return function.fn_addr == stream_streamfields_get;
}

static bool
is_fixed(const Node *expr)
{
	return IsA(expr, Const) ||
		(IsA(expr, Param) && ((const Param *) expr)->paramkind == PARAM_EXTERN);
}

Expr *
wanted_value(Index relid, List *quals)
{
	ListCell   *cell;

	foreach(cell, quals)
	{
		OpExpr	   *op = lfirst(cell);

		if (!IsA(op, OpExpr) || op->opno != TextEqualOperator || !OidIsValid(op->inputcollid) ||
			!get_collation_isdeterministic(op->inputcollid))
			continue;
		for (int side = 0; side <= 1; side++)
		{
			Expr	   *value = list_nth(op->args, 1 - side);

			if (is_field_of(list_nth(op->args, side), relid) && is_fixed((Node *) value))
				return value;
		}
	}
	return NULL;
}

const char *
wanted_evaluate(ExprState *state, ExprContext *econtext)
{
	bool		isnull = true;
	Datum		value = state != NULL ? ExecEvalExpr(state, econtext, &isnull) : (Datum) 0;

	return isnull ? NULL : TextDatumGetCString(value);
}
