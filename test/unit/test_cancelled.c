/*
 * test_cancelled.c
 *	  What a group remembers of its cancelled jobs: the operation, the bound, and the state.
 */
#include "small_stream.h"
#include "reload.h"

#include "cancelled.h"

#define ENTRIES		20			/* of the small stream */

static size_t
write_op(uint8_t flags, uint64_t first, uint64_t last, uint8_t *bytes)
{
	Gop			op = {.kind = GOP_CANCEL, .flags = flags, .group = "g", .group_len = 1, .nruns = 1};

	return gop_write(&op, &(GopRun) {AT(first - 1), AT(last), 0}, NULL, bytes);
}

static void
apply(Model *m, uint8_t flags, uint64_t first, uint64_t last)
{
	uint8_t		bytes[64];
	Gop			op;

	if (CHECK(gop_read(&op, bytes, write_op(flags, first, last, bytes)) > 0))
		CHECK_EQ(gop_apply(A(m), &m->s, &op, ARENA_NORMAL), ENG_OK);
}

static StreamGroup *
group(Model *m)
{
	return group_find(A(m), &m->s, "g", 1);
}

static void
delete(Model *m, uint64_t seq)
{
	CHECK_EQ(stream_del_register(A(m), &m->s, AT(seq), 0, ARENA_NORMAL), ENG_OK);
	CHECK(stream_del(A(m), &m->s, AT(seq), 0));
}

static void
close_stream(Model *m)
{
	CHECK_SOUND(stream_check(A(m), &m->s));
	model_close(m);
}

static void
test_bytes(void)
{
	static const uint8_t want[] = {
		17, 0, 1, 0, 255, 255, 'g', 1, 0, 0, 0,
		0, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0,
		0, 0, 0, 0, 0, 0, 0, 0, 30, 0, 0, 0, 0, 0, 0, 0,
		0, 0, 0, 0
	};
	uint8_t		bytes[64];
	Gop			op;

	if (CHECK_EQ(write_op(0, 10, 30, bytes), sizeof(want)))
		CHECK_MEM(bytes, want, sizeof(want));
	CHECK_EQ(gop_read(&op, bytes, sizeof(want) - 1), 0);
	bytes[sizeof(want) - 4] = 1;	/* a run with a record */
	CHECK_EQ(gop_read(&op, bytes, sizeof(want)), 0);
	CHECK_EQ(gop_read(&op, bytes, write_op(GOP_UNDO | GOP_FORGET, 10, 30, bytes)), 0);
	CHECK_EQ(gop_read(&op, bytes, write_op(4, 10, 30, bytes)), 0);
	CHECK_EQ(gop_read(&op, bytes, write_op(0, 31, 30, bytes)), 0);
}

/* Each live entry is remembered as the model says, and no range outlasts all entries. */
static void
test_random(void)
{
	Model		m;
	bool		cancelled[ENTRIES + 1] = {0};
	bool		gone[ENTRIES + 1] = {0};

	small_open(&m);
	small_group(&m, "g", AT(200));
	for (int step = 0; step < 60; step++)
	{
		int			first = 1 + (int) (unit_rand() % ENTRIES);
		int			last = first + (int) (unit_rand() % 3);
		bool		undo = unit_one_in(3);

		last = last < ENTRIES ? last : ENTRIES;
		if (unit_one_in(6) && !gone[first])
		{
			delete(&m, 10 * first);
			gone[first] = true;
		}
		else if (unit_one_in(20))
		{
			(void) stream_trim(A(&m), &m.s, AT(10 * (first / 2)), 0, false);
			for (int i = 1; i < first / 2; i++)
				gone[i] = true;
		}
		else if (unit_one_in(10))
			reload(A(&m), &m.s);
		else
		{
			apply(&m, undo ? GOP_UNDO : 0, 10 * first, 10 * last);
			for (int i = first; i <= last; i++)
				cancelled[i] = !undo;
		}
		for (int i = 1; i <= ENTRIES; i++)
			CHECK(gone[i] || idset_has(A(&m), &group(&m)->cancelled, AT(10 * i)) == cancelled[i]);
	}
	(void) stream_trim(A(&m), &m.s, AT(201), 0, false);
	CHECK(!cancelled_any(group(&m)));
	close_stream(&m);
}

static void
test_lapse(void)
{
	Model		m;
	StreamGroup *g;

	small_open(&m);
	g = small_group(&m, "g", AT(200));
	apply(&m, 0, 10, 10);
	apply(&m, 0, 120, 130);
	apply(&m, 0, 125, 125);
	apply(&m, 0, 141, 149);		/* without entries */
	CHECK_EQ(cancelled_count(g), 2);
	delete(&m, 10);
	delete(&m, 130);
	CHECK_EQ(cancelled_count(g), 1);
	delete(&m, 120);
	CHECK_EQ(cancelled_count(g), 0);

	/* An evicted entry keeps its range. */
	small_save(&m, AT(101), AT(101));
	apply(&m, 0, 30, 30);
	apply(&m, 0, 50, 60);
	CHECK_EQ(cancelled_count(g), 2);

	/* Ids above a lowered last id are given out again. */
	apply(&m, 0, 180, 200);
	apply(&m, GOP_FORGET, 1, 200);
	groups_forget_above(A(&m), &m.s, AT(185));
	CHECK(idset_has(A(&m), &g->cancelled, AT(185)) && !idset_has(A(&m), &g->cancelled, AT(186)));
	CHECK_EQ(g->forgotten.seq, 185);
	close_stream(&m);
}

static void
test_bound(void)
{
	Model		m;
	Chunk		chunk = {0};
	uint64_t	last = 2 * (CANCELLED_MAX + 2);

	model_open(&m, (size_t) 1 << 24, 4096, 100);
	for (uint64_t seq = 2; seq <= last; seq += 2)
	{
		chunk_push(&m, &chunk, AT(seq), GEN("f", "v"));
		if (seq % 200 == 0 || seq == last)
		{
			CHECK_EQ(chunk_add(&m, &chunk, false), ENG_OK);
			chunk = (Chunk) {0};
		}
	}
	small_group(&m, "g", AT(last));
	for (uint64_t seq = last; seq > 4; seq -= 2)
		apply(&m, 0, seq, seq);
	CHECK(sid_is_zero(group(&m)->forgotten));
	apply(&m, 0, 4, 4);
	apply(&m, 0, 2, 2);
	reload(A(&m), &m.s);
	CHECK_EQ(cancelled_count(group(&m)), CANCELLED_MAX);
	CHECK_EQ(group(&m)->forgotten.seq, 4);
	(void) stream_trim(A(&m), &m.s, AT(4), 0, false);
	CHECK_EQ(group(&m)->forgotten.seq, 4);
	(void) stream_trim(A(&m), &m.s, AT(5), 0, false);
	CHECK(sid_is_zero(group(&m)->forgotten));
	close_stream(&m);
}

static EngStatus
read_changed(Model *m, uint8_t *state, size_t size, size_t at, uint8_t value)
{
	uint8_t		before = state[at];
	Stream		s;
	EngStatus	st;

	state[at] = value;
	stream_init(&s, 0, 0);
	st = state_read(A(m), &s, state, size, ARENA_NORMAL);
	stream_destroy(A(m), &s);
	state[at] = before;
	return st;
}

/* Only a state with cancelled jobs has format 2.  They end it. */
static void
test_state(void)
{
	static const uint8_t want[] = {
		0, 0, 0, 0, 0, 0, 0, 0, 10, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0,
		0, 0, 0, 0, 0, 0, 0, 0, 30, 0, 0, 0, 0, 0, 0, 0,
		0, 0, 0, 0, 0, 0, 0, 0, 40, 0, 0, 0, 0, 0, 0, 0
	};
	Model		m;
	size_t		without;
	size_t		size;
	uint8_t    *state;

	small_open(&m);
	small_group(&m, "g", AT(200));
	state = state_of(A(&m), &m.s, &m.s.shelf, &without);
	CHECK_EQ(state[0], 1);
	free(state);

	apply(&m, GOP_FORGET, 1, 10);
	apply(&m, 0, 30, 40);
	state = state_of(A(&m), &m.s, &m.s.shelf, &size);
	CHECK_EQ(state[0], 2);
	if (CHECK_EQ(size, without + sizeof(want)))
		CHECK_MEM(state + without, want, sizeof(want));
	CHECK_EQ(read_changed(&m, state, size, 0, 2), ENG_OK);
	CHECK(read_changed(&m, state, size, 0, 1) != ENG_OK);
	CHECK(read_changed(&m, state, size, without + 16, 2) != ENG_OK);	/* a missing range */
	CHECK(read_changed(&m, state, size, without + 28, 0) != ENG_OK);	/* from 0-0 */
	CHECK(read_changed(&m, state, size, without + 28, 41) != ENG_OK);	/* an empty one */
	free(state);
	close_stream(&m);
}

int
main(void)
{
	unit_begin("cancelled");
	test_bytes();
	for (int i = unit_scale(30); i > 0; i--)
		test_random();
	test_lapse();
	test_bound();
	test_state();
	return unit_end();
}
