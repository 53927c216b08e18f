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

#endif							/* STREAM_GUARDED_H */
