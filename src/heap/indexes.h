/*
 * indexes.h
 *	  Finding the indexes that the library cannot do without.
 */
#ifndef STREAM_HEAP_INDEXES_H
#define STREAM_HEAP_INDEXES_H

/*
 * Raises 55000 if the index is missing.  Dropping one is not refused, because scripts drop indexes
 * and create them again.
 */
extern Oid	required_index_oid(const char *name);

#endif							/* STREAM_HEAP_INDEXES_H */
