/*
 * state_write.h
 *	  Both steps of writing a stream's state, for tests.
 */
#ifndef STREAM_STATE_WRITE_H
#define STREAM_STATE_WRITE_H

#include <stdlib.h>

#include "state.h"

static inline size_t
state_write(const Arena *a, const Stream *s, const Shelf *written, uint8_t *out, size_t cap)
{
	size_t		size = state_copy(a, s, written, NULL, 0);
	uint8_t    *copy = malloc(size);

	if (state_copy(a, s, written, copy, size) != size)
		abort();
	size = state_encode(copy, size, out, cap);
	free(copy);
	return size;
}

#endif							/* STREAM_STATE_WRITE_H */
