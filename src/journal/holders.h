/*
 * holders.h
 *	  Telling standbys which transactions have reserved ids.
 *
 * A cursor must not pass an id that can still be committed, and a standby does not know the
 * primary's reservations.  So each change set with entries names the running transactions that
 * hold ids below its last one, and each saved state names those below the stream's last id.
 */
#ifndef STREAM_HOLDERS_H
#define STREAM_HOLDERS_H

#include "store/store.h"

/*
 * For a change set whose last id is `upto`: the holders other than the part `own`, as an xidlist
 * in the current memory context.  Returns its size, or 0 if there are none.  Takes the lock.
 */
extern uint32 holders_of_set(SharedStream *ss, EngHandle own, StreamId upto, const uint8 **list);

/* In a state, a holder is: xid u32 | its least id. */
#define HOLDER_BYTES	20

/* Write the holders of a state, as far as they fit.  Returns the size of all.  Lock held. */
extern Size holders_of_state(const SharedStream *ss, uint8 *out, Size capacity);

/* Must follow in the transaction that saves them, without the lock. */
extern void holders_announce(const uint8 *holders, Size size);

#endif							/* STREAM_HOLDERS_H */
