/*
 * fieldpath.h
 *	  Finding a field or a nested member in an entry.  Nothing here allocates or raises an error.
 */
#ifndef STREAM_FIELDPATH_H
#define STREAM_FIELDPATH_H

#include "types/streamfields.h"

#include "engine/node.h"

/* A view of the fields as an entry with id 0-0. */
extern NodeEntry fields_as_entry(const StreamFields *f);

/* The last value with this name, or NULL. */
extern const uint8 *fields_find(const NodeEntry *e, const char *name, size_t len);

/*
 * The field named exactly like the path, or else the nested member it leads to: "customer.id",
 * "items.0.sku".  See json_find_path.  Only v->str and v->len are meaningful.
 * *is_json: it is a nested member, and so may have escapes.
 */
extern bool fields_find_path(const NodeEntry *e, const char *path, size_t len, LpValue *v,
							 bool *is_json);

#endif							/* STREAM_FIELDPATH_H */
