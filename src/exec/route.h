/*
 * route.h
 *	  What a running plan does with the rows of a function call, on their way to its result.
 */
#ifndef STREAM_ROUTE_H
#define STREAM_ROUTE_H

#include "executor/execdesc.h"

#define NO_LIMIT	PG_INT64_MAX

/*
 * A buffer is a node that takes all its input before its parent asks for it, such as a sort.  An
 * aggregate without GROUP BY, a data-modifying node and a subquery expression absorb their input:
 * what happens above them does not lose rows.
 */
typedef struct Route
{
	PlanState  *node;			/* that makes the call; NULL: there is none */
	int64		limit;			/* the lowest LIMIT above it, if the rows are not absorbed first */
	int64		buffer_limit;	/* likewise, of those above a buffer */
	int64		bound;			/* the node will be asked for no more rows than this */
	bool		shared;			/* those limits may also count the rows of other calls */
	bool		absorbed;
	bool		buffered;		/* the result comes through a buffer */
	bool		one_to_one;		/* the call is made once, and each row is filtered or returned */
	bool		in_subplan;		/* a subquery expression that is evaluated for each row */
	bool		repeats;		/* the same first rows would be returned for each outer row */
	PlanState  *loop;			/* a join that runs this part again for each row it matches */
} Route;

/*
 * Both functions also make Memoize nodes on the route stop caching, since they would return the
 * rows of one call for several.  `bound` applies to the plan's result.
 */

/* The route of the call that is being made. */
extern Route route_of_call(const QueryDesc *query, FunctionCallInfo fcinfo, int64 bound);

/*
 * The route of a set-returning function in SQL or a procedural language.  The executor does not
 * say which one it is calling, so with several this returns the most harmless combination.
 */
extern Route route_of_wrapper(const QueryDesc *query, bool in_select_list);

/* Has the plan had to recheck a row that another transaction updated? */
extern bool plan_has_rechecked(const QueryDesc *query);

#endif							/* STREAM_ROUTE_H */
