/*
 * xidlist.h
 *	  A set of transaction ids as bytes.  Concurrent transactions take about one byte each.
 *
 *		| count | oldest id | distance to the next id ... |
 *		| varint | u32		| varint					  |
 *
 * A varint has 7 bits per byte, low bits first; the high bit says that another byte follows.
 * Ids wrap around, and those of one list are less than 2^31 apart.
 */
#ifndef STREAM_XIDLIST_H
#define STREAM_XIDLIST_H

#include "engine.h"

#define XIDLIST_MAX_BYTES(n)	(5 + 5 * (size_t) (n))

/* Sorts the n > 0 ids, oldest first, and writes them.  Returns the number of bytes. */
extern size_t xidlist_write(uint32_t *xids, uint32_t n, uint8_t *out);

/* The length of the list that begins at p; 0 if it is malformed or longer than `size`. */
extern size_t xidlist_length(const uint8_t *p, size_t size);

typedef struct XidListIter
{
	const uint8_t *p;
	const uint8_t *end;
	uint32_t	left;
	uint32_t	xid;			/* the next one */
} XidListIter;

/* Iterate over a valid list.  Size 0 is an empty one. */
extern void xidlist_begin(XidListIter *it, const uint8_t *p, size_t size);
extern bool xidlist_next(XidListIter *it, uint32_t *xid);

#endif							/* STREAM_XIDLIST_H */
