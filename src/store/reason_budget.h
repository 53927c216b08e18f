/*
 * reason_budget.h
 *	  Whether there is enough memory to store failure reasons in full.
 */
#ifndef STREAM_REASON_BUDGET_H
#define STREAM_REASON_BUDGET_H

#include "port/atomics.h"

/* One for the server.  It has no lock: a race only repeats or postpones a count. */
typedef struct ReasonBudget
{
	pg_atomic_uint64 unevictable;	/* bytes, at the last count */
	pg_atomic_uint64 requested; /* bytes of reasons since then */
	pg_atomic_uint64 valid_until;	/* for refusals; monotonic.  0: there was no count yet */
} ReasonBudget;

extern ReasonBudget *strm_reason_budget(void);	/* shmem.c */

/* May this transaction store `n` more reasons of `len` bytes?  No lightweight lock may be held. */
extern bool strm_reasons_fit(uint32 n, uint32 len);

#endif							/* STREAM_REASON_BUDGET_H */
