/*
 * flat_json.c
 *	  A warning for an expression that looks for nested or typed JSON in a cast of fields.
 *
 * The cast yields an object of strings.  So a second step into it is NULL for every entry, and it
 * contains no other kind of value.
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/array.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"
#include "utils/syscache.h"

#include "module/hooks.h"

static bool
is_fields(const Node *value)
{
	Oid			type = exprType(value);

	return type >= FirstNormalObjectId &&
		type == GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, CStringGetDatum("streamfields"),
								ObjectIdGetDatum(get_namespace_oid("stream", true)));
}

/* The node has the type json or jsonb. */
static bool
is_cast(const Node *node)
{
	const FuncExpr *call = (const FuncExpr *) node;

	if (IsA(node, CoerceViaIO))
		return is_fields((const Node *) ((const CoerceViaIO *) node)->arg);
	return IsA(node, FuncExpr) &&
		(call->funcformat == COERCE_EXPLICIT_CAST || call->funcformat == COERCE_IMPLICIT_CAST ||
		 call->funcid == F_TO_JSONB || call->funcid == F_TO_JSON) &&
		is_fields(linitial(call->args));
}

/* An operator's right operand, if that is a constant other than NULL. */
static const Const *
constant_operand(const OpExpr *op)
{
	const Const *operand = lsecond(op->args);

	return IsA(operand, Const) && !operand->constisnull ? operand : NULL;
}

/*
 * How many levels the node is known to descend into its left operand.  An array index does not
 * count, because jsonb takes a string for an array that holds it.
 */
static int
steps_of(const Node *node)
{
	const OpExpr *op = (const OpExpr *) node;
	const Const *path;
	ArrayType  *names;

	switch (IsA(node, OpExpr) ? op->opfuncid : InvalidOid)
	{
		case F_JSON_OBJECT_FIELD:
		case F_JSON_OBJECT_FIELD_TEXT:
		case F_JSONB_OBJECT_FIELD:
		case F_JSONB_OBJECT_FIELD_TEXT:
			return 1;
		case F_JSON_EXTRACT_PATH:
		case F_JSON_EXTRACT_PATH_TEXT:
		case F_JSONB_EXTRACT_PATH:
		case F_JSONB_EXTRACT_PATH_TEXT:
			path = constant_operand(op);
			if (path == NULL)
				return 0;
			names = DatumGetArrayTypeP(path->constvalue);
			return ArrayGetNItems(ARR_NDIM(names), ARR_DIMS(names));
		default:
			return 0;
	}
}

static bool
looks_for_nested(const Node *node)
{
	int			depth = 0;

	for (int steps; (steps = steps_of(node)) > 0; node = linitial(((const OpExpr *) node)->args))
		depth += steps;
	return depth > 1 && is_cast(node);
}

static bool
looks_for_typed(const Node *node)
{
	const OpExpr *op = (const OpExpr *) node;
	const Const *pattern;
	JsonbIterator *it;
	JsonbIteratorToken token;
	JsonbValue	value;

	if (!IsA(node, OpExpr) || op->opfuncid != F_JSONB_CONTAINS || !is_cast(linitial(op->args)))
		return false;
	pattern = constant_operand(op);
	if (pattern == NULL)
		return false;
	it = JsonbIteratorInit(&DatumGetJsonbP(pattern->constvalue)->root);
	while ((token = JsonbIteratorNext(&it, &value, true)) != WJB_DONE)
	{
		if (token == WJB_VALUE && value.type != jbvString)
			return true;
	}
	return false;
}

static bool
finds_nothing(Node *node, void *unused)
{
	if (node == NULL || IsA(node, Var) || IsA(node, Const))
		return false;
	return looks_for_nested(node) || looks_for_typed(node) ||
		expression_tree_walker(node, finds_nothing, unused);
}

void
warn_of_flat_json(const Query *query)
{
	if (finds_nothing((Node *) query->jointree, NULL) ||
		finds_nothing((Node *) query->targetList, NULL) ||
		finds_nothing(query->havingQual, NULL))
		ereport(WARNING,
				(errmsg("query looks for a nested or typed value in a cast of fields to JSON"),
				 errdetail("The cast makes every value a string, so no entry has such a value."),
				 errhint("Write stream.unpack_json(fields) instead of the cast.")));
}
