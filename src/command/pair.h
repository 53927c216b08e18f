/*
 * pair.h
 *	  Idempotency keys outside an ordinary add.  The target is opened with strm_open_add.
 */
#ifndef STREAM_COMMAND_PAIR_H
#define STREAM_COMMAND_PAIR_H

#include "command/command.h"

/* A pair is forgotten by giving it this id, which has always expired. */
#define FORGOTTEN_ID	((StreamId) {0, 1})

typedef enum PairState
{
	PAIR_IS_FREE,
	PAIR_IS_TAKEN,				/* *id is its entry */
	PAIR_IS_UNDECIDED			/* ask again, after waiting for *xid if that is valid */
} PairState;

/* What strm_add would find.  Does not wait for a transaction that is adding the pair. */
extern PairState strm_find_pair(Target *t, const IdmpKey *pair, StreamId *id, TransactionId *xid);

/* Append in any case.  The entry takes the pair over, unless an open transaction is adding it. */
extern bool strm_add_renewing(Target *t, const uint8 *fields, const IdmpKey *pair);

/*
 * The pairs whose entries are among the sorted ids, some of which may be out of date.  Returns how
 * many there are.
 */
extern int	strm_pairs_of(Target *t, const StreamId *ids, int n, SetPair **pairs);

/*
 * Forget the pair at commit, unless it has another entry by now or another transaction is adding
 * it.  Until then, others still find it taken.
 */
extern void strm_forget_pair(Target *t, const SetPair *pair);

#endif							/* STREAM_COMMAND_PAIR_H */
