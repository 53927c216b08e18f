/*
 * doorbell.h
 *	  Wake-ups for readers that wait without a backend: in the Redis listener, and idle handlers.
 *
 * The database and name of a stream hash to a *doorbell*, whether or not the stream exists.
 *
 * 1. A backend arms the doorbell, and then reads with a new snapshot.  So no commit is missed.
 * 2. The next change to a stream with that doorbell disarms it, marks it as rung and wakes the
 *	  collecting process.
 *
 * Like any wake-up, this only means "read again", so streams that share a doorbell cost a read.
 * All fields are atomic; there is no lock.
 */
#ifndef STREAM_DOORBELL_H
#define STREAM_DOORBELL_H

#include "store/store.h"

#define DOORBELL_COUNT	(PG_UINT16_MAX + 1)

/* Each collecting process has its own doorbells. */
typedef enum DoorbellSet
{
	DOORBELLS_PORT,
	DOORBELLS_HANDLERS,
	DOORBELL_SETS
} DoorbellSet;

/* Their shared memory.  Until one is armed, doorbells take no time. */
extern Size strm_doorbells_size(void);
extern void strm_doorbells_init(void *place, bool found);

/* For a stream of the current database. */
extern uint16 strm_doorbell_of(const char *name, uint32 len);
extern void strm_doorbell_arm(DoorbellSet set, uint16 doorbell);

/* Needs the stream's lock; strm_wake_flush must follow its release. */
extern void strm_doorbell_ring(SharedStream *ss);

/* Have this process's latch set by every ring. */
extern void strm_doorbells_subscribe(DoorbellSet set);

/* Call visit for each doorbell that has rung since the last call. */
extern void strm_doorbells_collect(DoorbellSet set, void (*visit) (uint16 doorbell));

#endif							/* STREAM_DOORBELL_H */
