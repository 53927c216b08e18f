/*
 * state.h
 *	  The state of a stream: everything of it that is not on the shelf, as bytes.
 *
 * A fold writes it, together with the rows that it puts on the shelf.  A load
 * reads it, and goes on with the change sets numbered above `applied`.  The bytes are drawn in
 * docs/internals/formats.md.
 *
 * Locking: copying needs the stream's lock, shared is enough; reading is for a
 * stream that no other process sees.
 */
#ifndef STREAM_STATE_H
#define STREAM_STATE_H

#include "stream.h"

#define STATE_FORMAT	2		/* the highest that can be read; 1 has no cancelled jobs */

/* Copy it as it will be once the fold has committed, whose rows count then:
 * `written`.  Returns the bytes it takes.  If there are more than `cap`, what
 * was written is of no use. */
extern size_t state_copy(const Arena *a, const Stream *s, const Shelf *written, uint8_t *out, size_t cap);

/* About the size of that copy, from counters.  Long names or reasons can exceed it. */
extern size_t state_copy_estimate(const Arena *a, const Stream *s);

/* The stored bytes of such a copy, returned in the same way.  Needs no lock. */
extern size_t state_encode(const uint8_t *copy, size_t size, uint8_t *out, size_t cap);

/* Make it of an empty stream.  Trusts nothing.  All that is on the shelf is away
 * then.  ENG_CORRUPT, ENG_NOMEM: not all of it was read. */
extern EngStatus state_read(Arena *a, Stream *s, const uint8_t *p, size_t size, ArenaUse use);

/* The same without the idempotency keys that have expired at `now`, in ms. */
extern EngStatus state_read_at(Arena *a, Stream *s, const uint8_t *p, size_t size, ArenaUse use,
							   uint64_t now);

#endif							/* STREAM_STATE_H */
