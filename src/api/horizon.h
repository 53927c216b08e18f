/*
 * horizon.h
 *	  For a front end whose clients assume that no entry ever appears below one that they have seen.
 *
 * Ids are given out before the commit.  A stream's *horizon* is the id up to which all transactions
 * that have added entries have ended.  Cursor reads stop there by themselves, but ranges do not.
 */
#ifndef STREAM_API_HORIZON_H
#define STREAM_API_HORIZON_H

#include "api/fetch.h"

/* The horizon of the active snapshot; STREAMID_MAX on a standby.  Any privilege will do. */
extern StreamId api_horizon(KeyArg key);

/*
 * The same, but if it hides entries that the range could return, first wait for the
 * transactions below them.  That replaces the active snapshot.  The wait ends a second after the
 * statement began, or just before lock_timeout, and is not repeated for the same transaction.
 * With only_own, it waits only if entries of this transaction are hidden.
 */
extern StreamId api_await_horizon(const RangeArgs *range, bool only_own);

/* Has any transaction committed an id above this one, whether or not the snapshot shows it? */
extern bool api_committed_above(KeyArg key, StreamId id);

/*
 * Hold a stream exclusively until the transaction ends, as its owner.  With even_missing, nobody
 * else can create it either.
 */
extern void api_hold(KeyArg key, bool even_missing);

#endif							/* STREAM_API_HORIZON_H */
