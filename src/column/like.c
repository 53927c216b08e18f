/*
 * like.c
 *	  The longest literal part of a LIKE pattern.  See like.h.
 *
 * In a server encoding, no multibyte character contains the byte of a wildcard or a backslash.
 */
#include "postgres.h"

#include "fmgr.h"
#include "nodes/primnodes.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "column/like.h"
#include "compat.h"

/* Returns the pattern, or NULL.  Under a nondeterministic collation, other bytes can match too. */
static const text *
constant_pattern(Node *expr, Node *operand)
{
	const OpExpr *op = (const OpExpr *) expr;
	const Const *pattern;
	Node	   *left;

	if (!IsA(op, OpExpr) || op->opfuncid != F_TEXTLIKE || !OidIsValid(op->inputcollid) ||
		!get_collation_isdeterministic(op->inputcollid))
		return NULL;
	left = linitial(op->args);
	pattern = lsecond(op->args);
	if (IsA(left, RelabelType))
		left = (Node *) ((RelabelType *) left)->arg;
	if (!equal(left, operand) || !IsA(pattern, Const) || pattern->constisnull)
		return NULL;
	return DatumGetTextPP(pattern->constvalue);
}

LikeLiteral
like_literal(Node *expr, Node *operand)
{
	const text *pattern = constant_pattern(expr, operand);
	LikeLiteral longest = {0};
	const char *bytes;
	Size		run = 0;

	if (pattern == NULL)
		return longest;
	bytes = VARDATA_ANY(pattern);
	for (Size i = 0; i < VARSIZE_ANY_EXHDR(pattern); i++)
	{
		/* A pattern that ends in an escape character raises an error, which must not be hidden. */
		if (bytes[i] == '\\')
			return (LikeLiteral) {0};
		run = bytes[i] == '%' || bytes[i] == '_' ? 0 : run + 1;
		if (run > longest.len)
			longest = (LikeLiteral) {bytes + i + 1 - run, run};
	}
	return longest;
}

bool
like_rejects(LikeLiteral literal, Datum value)
{
	const text *t = DatumGetTextPP(value);

	return memmem(VARDATA_ANY(t), VARSIZE_ANY_EXHDR(t), literal.bytes, literal.len) == NULL;
}
