/*
 * pending_copy.h
 *	  A group's pending records for a checkpoint: copied under the stream's lock, encoded after it.
 *
 * Copying and encoding return the size of their output.  If that exceeds `cap`, it is useless.
 */
#ifndef STREAM_PENDING_COPY_H
#define STREAM_PENDING_COPY_H

#include "pending.h"

/* The raw blocks.  Needs the lock, shared. */
extern size_t pending_copy(const Arena *a, const Pending *p, uint8_t *out, size_t cap);

/* The size of that copy, if few blocks are wide.  It visits no block. */
extern size_t pending_copy_estimate(const Pending *p);

/* The records of such a copy, as docs/internals/formats.md draws them. */
extern size_t pending_encode(const uint8_t *copy, size_t size, uint8_t *out, size_t cap);

#endif							/* STREAM_PENDING_COPY_H */
