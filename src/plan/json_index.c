/*
 * json_index.c
 *	  Matching `fields #>> '{key}'` with an index on `fields::json #>> '{key}'`.
 *
 * Before 0.3.0 the first meant the second, so that is what older indexes and dumps contain.  The
 * two agree for a path of one member name.  For a table that has such an index, the planner gets
 * the index's spelling, in conditions and in ON CONFLICT alike.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "nodes/pathnodes.h"
#include "nodes/supportnodes.h"
#include "optimizer/optimizer.h"
#include "parser/parse_coerce.h"
#include "parser/parsetree.h"
#include "rewrite/rewriteManip.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"

#include "types/packed.h"

typedef struct Spellings
{
	const FuncExpr *current;
	Node	   *through_json;
	bool		has_through_json;
} Spellings;

/* A number can index a packed array, and the marker is not a member. */
static bool
is_member_name(const Node *path)
{
	Datum	   *steps;
	bool	   *nulls;
	int			n;
	char	   *name;
	char	   *end;

	if (!IsA(path, Const) || ((const Const *) path)->constisnull)
		return false;
	deconstruct_array(DatumGetArrayTypeP(((const Const *) path)->constvalue), TEXTOID, -1, false,
					  TYPALIGN_INT, &steps, &nulls, &n);
	if (n != 1 || nulls[0])
		return false;
	name = TextDatumGetCString(steps[0]);
	(void) strtol(name, &end, 10);
	return *end != '\0' && strcmp(name, PACKED_NAME) != 0;
}

static Node *
through_json(const FuncExpr *call, Node *fields)
{
	List	   *name = list_make2(makeString("pg_catalog"), makeString("#>>"));
	Node	   *json = coerce_to_target_type(NULL, fields, exprType(fields), JSONOID, -1,
											 COERCION_IMPLICIT, COERCE_IMPLICIT_CAST, -1);
	OpExpr	   *op;

	if (json == NULL)
		return NULL;
	op = (OpExpr *) make_opclause(OpernameGetOprid(name, JSONOID, TEXTARRAYOID), TEXTOID, false,
								  (Expr *) json, lsecond(call->args), call->funccollid,
								  call->inputcollid);
	op->opfuncid = F_JSON_EXTRACT_PATH_TEXT;
	return (Node *) op;
}

/* Returns true at the current spelling: an index that has it keeps its queries. */
static bool
find_spellings(Node *node, void *arg)
{
	Spellings  *s = arg;

	if (node == NULL)
		return false;
	if (IsA(node, OpExpr) && ((OpExpr *) node)->opfuncid == s->current->funcid &&
		equal(((OpExpr *) node)->args, s->current->args))
		return true;
	s->has_through_json |= equal(node, s->through_json);
	return expression_tree_walker(node, find_spellings, arg);
}

static bool
indexed_through_json(Oid table, int varno, Spellings *s)
{
	Relation	rel = table_open(table, AccessShareLock);
	bool		has_current = false;
	ListCell   *cell;

	foreach(cell, RelationGetIndexList(rel))
	{
		Relation	index = index_open(lfirst_oid(cell), AccessShareLock);
		Node	   *expressions = (Node *) list_concat(RelationGetIndexExpressions(index),
													   RelationGetIndexPredicate(index));

		ChangeVarNodes(expressions, 1, varno, 0);
		has_current |= find_spellings(expressions, s);
		index_close(index, NoLock);
	}
	table_close(rel, NoLock);
	return s->has_through_json && !has_current;
}

static Node *
simplify(const PlannerInfo *root, const FuncExpr *call)
{
	Node	   *operand = linitial(call->args);
	Spellings	s = {.current = call};
	const RangeTblEntry *rte;
	const Var  *column;

	/* Index definitions themselves are simplified without a query. */
	if (root == NULL || root->parse == NULL || !IsA(operand, RelabelType) ||
		!IsA(((RelabelType *) operand)->arg, Var) || !is_member_name(lsecond(call->args)))
		return NULL;
	column = (Var *) ((RelabelType *) operand)->arg;
	if (column->varlevelsup != 0 || column->varno < 1 ||
		column->varno > list_length(root->parse->rtable))
		return NULL;
	rte = rt_fetch(column->varno, root->parse->rtable);
	if (rte->rtekind != RTE_RELATION)
		return NULL;
	s.through_json = through_json(call, (Node *) column);
	return indexed_through_json(rte->relid, column->varno, &s) ? s.through_json : NULL;
}

/* The planner support function of #>>. */
PG_FUNCTION_INFO_V1(stream_fields_path_support);
Datum
stream_fields_path_support(PG_FUNCTION_ARGS)
{
	SupportRequestSimplify *request = (SupportRequestSimplify *) PG_GETARG_POINTER(0);

	if (!IsA(request, SupportRequestSimplify))
		PG_RETURN_POINTER(NULL);
	PG_RETURN_POINTER(simplify(request->root, request->fcall));
}
