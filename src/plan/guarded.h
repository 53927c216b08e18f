/*
 * guarded.h
 *	  Which values may be evaluated before the conditions that guard them.
 */
#ifndef STREAM_GUARDED_H
#define STREAM_GUARDED_H

#include "postgres.h"

#include "nodes/pathnodes.h"

/* Can evaluating the value fail because of what a parameter or a column holds? */
extern bool value_may_fail(PlannerInfo *root, Node *value);

/* False if the condition names columns of this relation and of no other, as "level = $1" does. */
extern bool may_be_guard(PlannerInfo *root, Index relid, Node *condition);

#endif							/* STREAM_GUARDED_H */
