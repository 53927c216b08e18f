/*
 * gate_wait.h
 *	  What a Redis client waits for after it has met a busy gate (api/gates.h).
 */
#ifndef STREAM_WIRE_GATE_WAIT_H
#define STREAM_WIRE_GATE_WAIT_H

#include <stdint.h>

/* All zero: nothing.  The listener only compares these values and passes them back. */
typedef struct GateWait
{
	uint64_t	gate;
	uint64_t	holder;			/* the same for all gates of one transaction */
} GateWait;

#endif							/* STREAM_WIRE_GATE_WAIT_H */
