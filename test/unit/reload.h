/*
 * reload.h
 *	  A stream after a restart: its state, read back.
 *
 * Include it after unit.h.
 */
#ifndef STREAM_RELOAD_H
#define STREAM_RELOAD_H

#include "group.h"
#include "state_write.h"

/* The state of a stream, whose rows are as `written` says; the caller frees it. */
UNIT_FUNC uint8_t *
state_of(const Arena *a, const Stream *s, const Shelf *written, size_t *size)
{
	uint8_t    *out;
	size_t		need = state_write(a, s, written, NULL, 0);

	out = malloc(need);
	*size = state_write(a, s, written, out, need);
	CHECK_EQ(*size, need);
	return out;
}

/* Load a stream from its state, and compare. */
UNIT_FUNC void
load_again(Arena *a, Stream *again, const Stream *s, const Shelf *written)
{
	size_t		size;
	size_t		size_again;
	uint8_t    *state = state_of(a, s, written, &size);
	uint8_t    *state_again;

	stream_init(again, 0, 0);
	CHECK_EQ(state_read(a, again, state, size, ARENA_NORMAL), ENG_OK);
	CHECK_SOUND(stream_check(a, again));
	state_again = state_of(a, again, &again->shelf, &size_again);
	if (CHECK_EQ(size_again, size))
		CHECK_MEM(state_again, state, size);
	free(state);
	free(state_again);
}

/* Load a stream with nothing on the shelf anew.  Before that a fold fails, whose
 * state would give the same stream. */
UNIT_FUNC void
reload(Arena *a, Stream *s)
{
	Stream		again;
	Shelf		written = s->shelf;
	StreamId	master;
	const StreamNode *n;

	while ((n = shelf_next(a, s, STREAMID_MAX, false, &master)) != NULL)
	{
		shelf_copied(s, n, written.put);
		written.put += n->live;
	}
	load_again(a, &again, s, &written);
	stream_destroy(a, &again);
	shelf_abort(a, &s->shelf);
	load_again(a, &again, s, &s->shelf);
	stream_destroy(a, s);
	*s = again;
}

#endif							/* STREAM_RELOAD_H */
