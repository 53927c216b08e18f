/*
 * skip_effects.h
 *	  Which nodes of a plan depend on a row that SKIP LOCKED has skipped, and which can notice it.
 */
#ifndef STREAM_SKIP_EFFECTS_H
#define STREAM_SKIP_EFFECTS_H

#include "exec/route.h"

/* The answers of result_depends, by node.  A CTE is reached once for each path through it. */
typedef struct Answers
{
	Bitmapset  *known;
	Bitmapset  *depending;
} Answers;

/* A node that has skipped a row, and the call whose rows that may concern. */
typedef struct Skip
{
	const PlanState *node;
	const Route *route;
	Answers    *answers;
	int64		jobs;			/* that the call has delivered */
	bool		revealed;		/* only a dependence that passes through reveals_skip counts */
} Skip;

/* Does this expression of the node use a subquery that depends on the skip? */
extern bool expression_depends(Node *expr, const PlanState *node, const Skip *skip);

/* Does the node use other data than the rows of `from`, which depends on the skip? */
extern bool meets_skip(const Skip *skip, PlanState *node, const Step *from);

/* Can the skip have added a row or value to the node's result, and not only removed rows? */
extern bool is_revealed(PlanState *node, const Skip *skip);

/* Does the step's parent, or another input of it, call a volatile function? */
extern bool parent_runs_code(const Step *step);

#endif							/* STREAM_SKIP_EFFECTS_H */
