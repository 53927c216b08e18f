/*
 * name_index.h
 *	  A backend-local index by name, for transactions that use many groups or consumers.
 */
#ifndef STREAM_NAME_INDEX_H
#define STREAM_NAME_INDEX_H

#include "utils/hsearch.h"

/* Up to this many names, a linear search is faster than building an index. */
#define FEW_NAMES	16

extern HTAB *name_index_create(MemoryContext context);

/* The name is not copied: it must outlive its entry. */
extern void name_index_put(HTAB *index, const char *name, uint32 len, Datum value);
extern void name_index_remove(HTAB *index, const char *name, uint32 len);

/* Returns `missing` if the name has no entry.  Cannot fail. */
extern Datum name_index_get(HTAB *index, const char *name, uint32 len, Datum missing);

#endif							/* STREAM_NAME_INDEX_H */
