/*
 * wanted.h
 *	  The field value that a query searches for, so that its scan can skip nodes.
 */
#ifndef STREAM_WANTED_H
#define STREAM_WANTED_H

#include "nodes/execnodes.h"

/*
 * The value of the first condition `fields ->> name = value` on the relation that is the same for
 * all rows; NULL if there is none.  The condition must still be tested.
 */
extern Expr *wanted_value(Index relid, List *quals);

/* Evaluate it into the current memory context.  NULL if state or the value is. */
extern const char *wanted_evaluate(ExprState *state, ExprContext *econtext);

#endif							/* STREAM_WANTED_H */
