/*
 * dropped_roles.h
 *	  What becomes of restored and replicated rows that name a dropped role.
 */
#ifndef STREAM_LOAD_DROPPED_ROLES_H
#define STREAM_LOAD_DROPPED_ROLES_H

#include "access/htup.h"
#include "utils/rel.h"

/* Returns the row to store in this table of the extension, or NULL to skip it. */
extern HeapTuple dropped_roles_adapt_row(Relation rel, HeapTuple row);

#endif							/* STREAM_LOAD_DROPPED_ROLES_H */
