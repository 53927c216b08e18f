/*
 * nack_index.h
 *	  Looking up the entries that the transaction has released with xnack.
 */
#ifndef STREAM_NACK_INDEX_H
#define STREAM_NACK_INDEX_H

#include "utils/hsearch.h"

#include "engine/engine.h"

struct Pend;

/* Starts zeroed, and is valid while no group operation is added or rolled back. */
typedef struct NackIndex
{
	HTAB	   *streams;
	HTAB	   *nacks;
} NackIndex;

/* The operations [first_op, end_op) have delivered the entry.  Has it been released since? */
extern bool nack_index_has(NackIndex *index, const struct Pend *p, int first_op, int end_op,
						   StreamId id);

extern void nack_index_free(NackIndex *index);

#endif							/* STREAM_NACK_INDEX_H */
