/*
 * test_state.c
 *	  The state of a stream as bytes: an example, what is refused, and reading
 *	  without memory.  Random states are in test_shelf.c and test_group.c.
 */
#include "twin.h"
#include "unit.h"
#include "scarce.h"
#include "stream_model.h"
#include "reload.h"
#include "group_int.h"

#define MEGABYTE	((size_t) 1024 * 1024)

static Twin twin;

#define ARENA		(&twin.arena)

/* --- making streams --- */

/* Entries {"n": "1"} with the ids ms-0, one node. */
static void
add(Stream *s, uint64_t ms, uint64_t n)
{
	uint8_t    *f = GEN("n", "1");
	uint8_t		lp[4096];
	StreamId	first = {ms, 0};

	node_create(lp, f);
	for (uint64_t i = 1; i < n; i++)
		node_append(lp, first, (StreamId) {ms + i, 0}, f);
	CHECK_EQ(stream_add_chunk(ARENA, s, first, lp, 0, ARENA_NORMAL), ENG_OK);
	free(f);
}

static void
del(Stream *s, uint64_t ms, int flags)
{
	StreamId	id = {ms, 0};

	CHECK_EQ(stream_del_register(ARENA, s, id, flags, ARENA_NORMAL), ENG_OK);
	(void) stream_del(ARENA, s, id, flags);
}

/* Put on the shelf what can go there; returns how many nodes. */
static size_t
fold(Stream *s)
{
	Shelf		written = s->shelf;
	StreamId	master;
	const StreamNode *n;
	size_t		nrows = 0;

	while ((n = shelf_next(ARENA, s, STREAMID_MAX, false, &master)) != NULL)
	{
		shelf_copied(s, n, written.put);
		nrows++;
		written.put += n->live;
		written.put_bytes += lp_bytes(n->lp);
	}
	shelf_commit(&s->shelf, &written);
	return nrows;
}

/* The consumer alice of the group jobs gets n entries that follow each other. */
static void
deliver(Stream *s, uint64_t ms, uint32_t n, uint64_t count)
{
	GopRun		run = {{ms - 1, 0}, {ms + n - 1, 0}, n};
	GopRecord	record[100];
	Gop			op = {.kind = GOP_DELIVER, .group = "jobs", .group_len = 4, .consumer = "alice", .consumer_len = 5,
	.time = UINT64_C(1700000000000), .nruns = 1, .nrecords = n};
	uint8_t		bytes[4096];

	for (uint32_t i = 0; i < n; i++)
		record[i] = (GopRecord) {{ms + i, 0}, count, 0};
	CHECK(gop_read(&op, bytes, gop_write(&op, &run, record, bytes)) > 0);
	CHECK_EQ(gop_apply(ARENA, s, &op, ARENA_NORMAL), ENG_OK);
}

static void
create_group(Stream *s)
{
	Gop			op = {.kind = GOP_CREATE, .group = "jobs", .group_len = 4};

	CHECK_EQ(gop_apply(ARENA, s, &op, ARENA_NORMAL), ENG_OK);
}

static void
check_unused(void)
{
	ArenaStats	st;

	arena_stats(ARENA, &st);
	CHECK_EQ(st.used, 0);
	CHECK_SOUND(arena_check(ARENA));
}

/* --- the example --- */

/* 1-0 (deleted) and 2-0 are checkpointed.  The group has delivered 4-0, but not 2-0 and 3-0. */
static const uint8_t example[] = {
	0x01,
	0x00,
	0x05, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	/* header */
	0x04, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x04, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x10, 0x00, 0x00,
	0x02, 0x00, 0x00, 0x00,
	0x64, 0x00, 0x00, 0x00,
	0x64, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	/* shelf */
	0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x2E, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	/* nodes */
	0x01, 0x00, 0x00, 0x00,
	0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x2E, 0x00, 0x00, 0x00, 0x0F, 0x00,
	0xF3, 0x02, 0x00, 0x00, 0x00, 0x05,
	0xF3, 0x00, 0x00, 0x00, 0x00, 0x05,
	0x01, 0x01,
	0x81, 0x6E, 0x02,
	0x00, 0x01,
	0x02, 0x01, 0x00, 0x01, 0x00, 0x01, 0x01, 0x01, 0x04, 0x01,
	0x02, 0x01, 0x01, 0x01, 0x00, 0x01, 0x01, 0x01, 0x04, 0x01,
	0xFF,
	/* pairs */
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	/* groups */
	0x01, 0x00, 0x00, 0x00,
	0x04, 0x00, 0x6A, 0x6F, 0x62, 0x73,
	0x00,
	0x00,
	0x04, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x02, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x02, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00,
	0x00, 0x68, 0xE5, 0xCF, 0x8B, 0x01, 0x00, 0x00,
	0x00, 0x68, 0xE5, 0xCF, 0x8B, 0x01, 0x00, 0x00,
	0x05, 0x00, 0x61, 0x6C, 0x69, 0x63, 0x65,
	0x01, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x68, 0xE5, 0xCF, 0x8B, 0x01, 0x00, 0x00,
	0x04,
	0x00,
	0x01,
	0x00,
	0x02,
	0x00, 0x00, 0x00, 0x00
};

static void
test_example(void)
{
	Stream		s;
	size_t		size;
	uint8_t    *state;

	stream_init(&s, 4096, 2);
	add(&s, 1, 2);
	CHECK_EQ(fold(&s), 1);
	del(&s, 1, 0);
	add(&s, 3, 2);
	create_group(&s);
	deliver(&s, 4, 1, 1);
	s.applied = 5;

	state = state_of(ARENA, &s, &s.shelf, &size);
	if (CHECK_EQ(size, sizeof(example)))
		CHECK_MEM(state, example, size);
	free(state);
	stream_destroy(ARENA, &s);

	stream_init(&s, 0, 0);
	CHECK_EQ(state_read(ARENA, &s, example, sizeof(example), ARENA_NORMAL), ENG_OK);
	CHECK_SOUND(stream_check(ARENA, &s));
	CHECK_EQ(s.length, 2);
	CHECK_EQ(stream_length(&s), 3);
	state = state_of(ARENA, &s, &s.shelf, &size);
	if (CHECK_EQ(size, sizeof(example)))
		CHECK_MEM(state, example, size);
	free(state);
	stream_destroy(ARENA, &s);
	check_unused();
}

/* --- what is refused --- */

/* The example with one byte changed. */
static const struct
{
	size_t		at;
	uint8_t		byte;
	const char *what;
}			wrong[] = {
	{0, STATE_FORMAT + 1, "another format"},
	{1, 1, "more than this version knows"},
	{10, 3, "an entry above the last id"},
	{33, 0x80, "too many entries added"},
	{34, 5, "a deleted id above the last"},
	{51, 0, "a node of no bytes"},
	{74, 5, "a saved id above the last"},
	{90, 4, "an entry below the trim id"},
	{106, 1, "fewer entries put than there are"},
	{113, 0x80, "too many entries put"},
	{126, 2, "more entries alive than not marked"},
	{142, 0, "the mark 0-0"},
	{142, 2, "a mark that ends before it begins"},
	{158, 2, "a mark of one entry with two ids"},
	{158, 3, "a mark above the saved id"},
	{174, 0, "a mark of no entry"},
	{174, 2, "a mark of two entries with one id"},
	{186, 2, "a node that begins on the shelf"},
	{210, 1, "a node with a wrong count"},
	{266, 4, "an unknown flag"},
	{267, 1, "a group with more"},
	{268, 2, "a gap above the cursor"},
	{291, 0x80, "fewer entries read than none"},
	{292, 0, "a lag without the entries in memory"},
	{292, 3, "a lag of more entries than there are"},
	{307, 0x80, "too long a time to the next delivery"},
	{315, 0x80, "too many deliveries"},
	{317, 3, "too long a name"},
	{366, 0, "a consumer without a number"},
	{366, 2, "a record of no consumer"},
	{377, 1, "a consumer seen too late"},
	{385, 1, "a consumer active too late"},
	{405, 0, "a gap that begins with 0-0"},
	{413, 5, "a gap above the cursor"},
	{444, 1, "a record given too late"},
	{445, 0, "the record 0-0"},
	{445, 5, "a record above the last id"},
	{447, 2, "a record of another consumer"},
	{448, 0x80, "a number that does not end"}
};

static void
check_refused(const uint8_t *state, size_t size, const char *what)
{
	uint8_t    *copy = malloc(size);
	Stream		s;

	memcpy(copy, state, size);	/* its end is guarded */
	stream_init(&s, 0, 0);
	if (!CHECK_EQ(state_read(ARENA, &s, copy, size, ARENA_NORMAL), ENG_CORRUPT))
		printf("# %s\n", what);
	stream_destroy(ARENA, &s);
	check_unused();
	free(copy);
}

static void
test_refused(void)
{
	uint8_t		state[sizeof(example) + 1] = {0};

	memcpy(state, example, sizeof(example));
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
	{
		state[wrong[i].at] = wrong[i].byte;
		check_refused(state, sizeof(example), wrong[i].what);
		state[wrong[i].at] = example[wrong[i].at];
	}
	for (size_t size = 0; size < sizeof(example); size++)
		check_refused(state, size, "a part");
	check_refused(state, sizeof(state), "a byte more");
}

/* Entries whose pending records alone are meant stay, and so leave no mark. */
static void
test_records_only(void)
{
	Stream		s;

	stream_init(&s, 4096, 2);
	add(&s, 1, 2);
	CHECK_EQ(fold(&s), 1);
	del(&s, 1, STREAM_DEL_RECORDS);
	CHECK_EQ(s.length, 2);
	CHECK_EQ(s.shelf.removed.nkeys, 0);
	CHECK_SOUND(stream_check(ARENA, &s));
	stream_destroy(ARENA, &s);
}

/* --- without memory --- */

/* A stream with all that a state can have. */
static void
make_full(Stream *s)
{
	IdmpKey		key = {{1}, {2}};
	Gop			policy = {.kind = GOP_POLICY, .group = "jobs", .group_len = 4, .consumer = "dead", .consumer_len = 4};

	stream_init(s, 4096, 20);
	for (uint64_t ms = 1; ms < 200; ms += 20)
		add(s, ms, 20);
	CHECK(fold(s) > 0);
	for (uint64_t ms = 1; ms < 200; ms += 3)
		del(s, ms, 0);
	for (uint64_t ms = 201; ms < 400; ms += 20)
		add(s, ms, 20);
	CHECK_EQ(stream_add_pair(ARENA, s, &key, s->last_id, ARENA_NORMAL), ENG_OK);
	create_group(s);
	CHECK_EQ(gop_apply(ARENA, s, &policy, ARENA_NORMAL), ENG_OK);
	deliver(s, 210, 80, 1);
	deliver(s, 300, 80, 70000);
	CHECK_SOUND(stream_check(ARENA, s));
}

/* Read the state, after each of its allocations has failed, alone or with all that follow. */
static void
read_at_last(Stream *s, const uint8_t *state, size_t size)
{
	for (int i = 0;; i++)
	{
		EngStatus	st;

		stream_init(s, 0, 0);
		scarce_begin(i / 2, i % 2 == 0);
		st = state_read(ARENA, s, state, size, ARENA_NORMAL);
		scarce_end();
		if (scarce.asked <= i / 2)
		{
			CHECK_EQ(st, ENG_OK);
			return;
		}
		/* one that fails alone may be asked for in another size */
		CHECK(st == ENG_NOMEM || (st == ENG_OK && i % 2 == 1));
		stream_destroy(ARENA, s);
		check_unused();
	}
}

/* Read the state in arenas of all sizes, so that charges fail, too. */
static void
test_small_arenas(const uint8_t *state, size_t size)
{
	Twin		whole = twin;
	EngStatus	st = ENG_NOMEM;
	int			failed = 0;
	Stream		s;

	for (size_t memory = 9 * ARENA_PAGE; st != ENG_OK; memory += ARENA_PAGE)
	{
		twin_open(&twin, memory);
		stream_init(&s, 0, 0);
		st = state_read(ARENA, &s, state, size, ARENA_NORMAL);
		CHECK(st == ENG_OK || st == ENG_NOMEM);
		stream_destroy(ARENA, &s);
		check_unused();
		twin_close(&twin);
		failed += st != ENG_OK;
	}
	CHECK(failed > 1);
	twin = whole;
}

static void
test_no_memory(void)
{
	Stream		s;
	size_t		size;
	uint8_t    *state;
	StreamGroup *g;
	Consumer   *c = NULL;
	EngStatus	st = ENG_NOMEM;

	make_full(&s);
	state = state_of(ARENA, &s, &s.shelf, &size);
	stream_destroy(ARENA, &s);
	check_unused();
	test_small_arenas(state, size);
	read_at_last(&s, state, size);
	CHECK_SOUND(stream_check(ARENA, &s));

	for (int at = 0; st != ENG_OK; at++)
	{
		uint64_t	marks = s.shelf.removed.nkeys;

		scarce_begin(at, true);
		st = stream_del_register(ARENA, &s, (StreamId) {2, 0}, 0, ARENA_NORMAL);
		scarce_end();
		CHECK_EQ(s.shelf.removed.nkeys, marks + (st == ENG_OK));
		CHECK(st == ENG_OK || st == ENG_NOMEM);
	}
	CHECK(stream_del(ARENA, &s, (StreamId) {2, 0}, 0));

	g = group_find(ARENA, &s, "jobs", 4);
	for (int at = 0; c == NULL; at++)
	{
		scarce_begin(at, true);
		c = group_make_consumer(ARENA, g, 7, "bob", 3, ARENA_NORMAL);
		scarce_end();
		CHECK(group_consumer(ARENA, g, "bob", 3) == c);
		CHECK_SOUND(stream_check(ARENA, &s));
	}
	stream_destroy(ARENA, &s);
	check_unused();
	free(state);
}

/* --- the estimate of a copy's size --- */

static void
set_reason(Stream *s, uint64_t ms, const char *reason, uint32_t len)
{
	GopRecord	record = {{ms, 0}, 0, 0};
	Gop			op = {.kind = GOP_REASON, .group = "jobs", .group_len = 4, .nrecords = 1};
	uint8_t		bytes[4096];

	op.consumer = reason;
	op.consumer_len = len;
	CHECK(gop_read(&op, bytes, gop_write(&op, NULL, &record, bytes)) > 0);
	CHECK_EQ(gop_apply(ARENA, s, &op, ARENA_NORMAL), ENG_OK);
}

/* After an outage, the oldest reason is complete and the others are shortened. */
static void
test_estimate(void)
{
	char		reason[GROUP_NAME_MAX];
	Stream		s;
	size_t		size;

	memset(reason, 'x', sizeof(reason));
	stream_init(&s, 4096, 100);
	create_group(&s);
	for (uint64_t ms = 1; ms <= 1000; ms += 100)
	{
		add(&s, ms, 100);
		deliver(&s, ms, 100, 1);
	}
	for (uint64_t ms = 1; ms <= 1000; ms++)
		set_reason(&s, ms, reason, ms == 1 ? sizeof(reason) : 30);
	size = state_copy(ARENA, &s, &s.shelf, NULL, 0);
	CHECK(size > 1000 * 30);
	CHECK(state_copy_estimate(ARENA, &s) >= size);
	CHECK(state_copy_estimate(ARENA, &s) <= 3 * size);
	stream_destroy(ARENA, &s);
	check_unused();
}

int
main(void)
{
	unit_begin("state");
	twin_open(&twin, 16 * MEGABYTE);
	test_example();
	test_refused();
	test_records_only();
	test_no_memory();
	test_estimate();
	twin_close(&twin);
	return unit_end();
}
