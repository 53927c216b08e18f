/*
 * fixed.h
 *	  The parts of expressions that read no entry, computed at most once for each scan.
 */
#ifndef STREAM_COLUMN_FIXED_H
#define STREAM_COLUMN_FIXED_H

#include "nodes/execnodes.h"

typedef struct FixedPart
{
	bool		known;
	NullableDatum value;		/* not toasted */

	/* private */
	Node	   *source;
	ExprState  *expr;
	MemoryContext context;
} FixedPart;

typedef struct FixedParts
{
	MemoryContext context;		/* of the values */
	List	   *all;
	List	   *supplied;		/* for the placeholders */
} FixedParts;

typedef void (*FixedSupplier) (void *arg, Datum *value, bool *isnull);

/* A placeholder of the same type, for fixed_init_expr.  Each use of it calls the supplier. */
extern Node *fixed_placeholder(FixedParts *parts, const Node *like, FixedSupplier supply,
							   void *arg);

/* Like ExecInitExpr, for an expression without volatile functions, subplans and sets. */
extern ExprState *fixed_init_expr(FixedParts *parts, Node *expr);

/* The same for an expression that reads no entry at all.  Equal ones share a part. */
extern FixedPart *fixed_part(FixedParts *parts, Node *expr);

/* Forgets all values, for a new scan. */
extern void fixed_forget(FixedParts *parts);

extern void fixed_compute(FixedPart *part, ExprContext *econtext);

static inline NullableDatum
fixed_value(FixedPart *part, ExprContext *econtext)
{
	if (unlikely(!part->known))
		fixed_compute(part, econtext);
	return part->value;
}

#endif							/* STREAM_COLUMN_FIXED_H */
