/*
 * small_stream.h
 *	  A stream for tests of single cases: the entries 0-10, 0-20, ... 0-200 in nodes of five.
 */
#ifndef STREAM_SMALL_STREAM_H
#define STREAM_SMALL_STREAM_H

#include "twin.h"
#include "unit.h"
#include "stream_model.h"
#include "group.h"

#define AT(seq)	((StreamId) {0, (seq)})

UNIT_FUNC void
small_add(Model *m, uint64_t seq)
{
	Chunk		c = {0};

	chunk_push(m, &c, AT(seq), GEN("f", "a value that is long enough to fill a block"));
	CHECK_EQ(chunk_add(m, &c, false), ENG_OK);
}

UNIT_FUNC void
small_open(Model *m)
{
	model_open(m, (size_t) 1 << 20, 4096, 5);
	for (uint64_t seq = 10; seq <= 200; seq += 10)
		small_add(m, seq);
}

/* Checkpoints the nodes below one id, and evicts those below another. */
UNIT_FUNC void
small_save(Model *m, StreamId save_below, StreamId evict_below)
{
	Shelf		written = m->s.shelf;
	const StreamNode *n;
	StreamId	master;

	while ((n = shelf_next(A(m), &m->s, save_below, true, &master)) != NULL)
	{
		shelf_copied(&m->s, n, written.put);
		written.put += n->live;
	}
	shelf_commit(&m->s.shelf, &written);
	(void) shelf_leave(A(m), &m->s, evict_below, UINT32_MAX);
}

UNIT_FUNC StreamGroup *
small_group(Model *m, const char *name, StreamId cursor)
{
	Gop			op = {.kind = GOP_CREATE, .group = name, .group_len = strlen(name), .pos = cursor};

	CHECK_EQ(gop_apply(A(m), &m->s, &op, ARENA_NORMAL), ENG_OK);
	return group_find(A(m), &m->s, name, op.group_len);
}

#endif							/* STREAM_SMALL_STREAM_H */
