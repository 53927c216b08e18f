/*
 * holder.h
 *	  Entries that an open transaction keeps from being checkpointed or evicted (usage.c).
 *
 * Both functions need the stream's lock.
 */
#ifndef STREAM_HOLDER_H
#define STREAM_HOLDER_H

#include "store/memory.h"

/* The PID of the transaction that keeps the most; -1 for any prepared one, 0 for none. */
extern int	strm_holder(const SharedStream *ss);

/* The bytes that are kept, or 0 if the stream has another holder. */
extern uint64 strm_held_by(const SharedStream *ss, int holder);

#endif							/* STREAM_HOLDER_H */
