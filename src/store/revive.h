/*
 * revive.h
 *	  Find transactions that are making a finished entry pending again.
 *
 * xredrive and the force options "revive" an entry: it is in flight, although its committed group
 * neither owes it nor has it pending.  So does a read of a group that its own transaction has
 * created or rewound.  Applying a change set cannot take that into account, because replay knows
 * nothing of open transactions.  Conflicting commands must therefore wait, or skip the entry.
 *
 * The stream's lock is held.  Each function returns the transaction to wait for, or
 * InvalidTransactionId.  `own` is the caller's part.
 */
#ifndef STREAM_REVIVE_H
#define STREAM_REVIVE_H

#include "store/store.h"

/* Who revives an entry that delete_acked could remove if the caller finished it? */
extern TransactionId strm_reviver(SharedStream *ss, StreamId id, EngHandle own);

/*
 * Which transaction could delete the entry before the caller's delivery to this group is applied?
 * Every delivery must ask: an entry that is deleted before its checkpoint leaves no tombstone, and
 * passes for live once its neighbours are evicted.
 */
extern TransactionId strm_deleter(SharedStream *ss, const GroupShare *g, StreamId id,
								  EngHandle own);

/* Who may have a redrive batch that spans this id?  The memory reserved for a batch
 * only suffices while no further pending entry appears in its range. */
extern TransactionId strm_reviver_around(SharedStream *ss, const GroupShare *g, StreamId id,
										 EngHandle own);

#endif							/* STREAM_REVIVE_H */
