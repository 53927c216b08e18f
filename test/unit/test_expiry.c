/*
 * test_expiry.c
 *	  Where ACKED retention stops, and when entries and consumers expire.
 *
 * test_shelf.c checks that retention never goes too far.  These cases show that it goes far enough.
 */
#include "small_stream.h"
#include "expiry.h"

static uint64_t
first_needed(const Model *m, bool pending)
{
	FirstNeeded first = stream_first_needed(A(m), &m->s, STREAMID_MAX);

	return pending ? first.any.seq : first.undelivered.seq;
}

static void
add_gap(Model *m, StreamGroup *g, uint64_t lo, uint64_t hi)
{
	CHECK_EQ(idset_add(A(m), &g->gaps, AT(lo), AT(hi), ARENA_NORMAL), ENG_OK);
}

static void
add_record(Model *m, StreamGroup *g, uint64_t seq, uint32_t consumer, uint64_t time)
{
	PendingRecord r = {.id = {0, seq}, .consumer = consumer, .time = time, .count = 1};

	CHECK_EQ(pending_insert(A(m), &g->pending, &r, 1, ARENA_NORMAL), ENG_OK);
}

static void
test_gaps(void)
{
	Model		m;
	StreamGroup *g;

	small_open(&m);
	CHECK_EQ(first_needed(&m, false), UINT64_MAX);
	small_group(&m, "finished", STREAMID_MAX);
	CHECK_EQ(first_needed(&m, false), UINT64_MAX);
	g = small_group(&m, "behind", AT(185));
	small_group(&m, "further", AT(190));
	CHECK_EQ(first_needed(&m, false), 186);

	/* An empty gap counts only if the caller's own entries may lie in it. */
	add_gap(&m, g, 181, 185);
	CHECK_EQ(first_needed(&m, false), 190);
	CHECK_EQ(stream_first_needed(A(&m), &m.s, AT(185)).any.seq, 181);
	CHECK_EQ(stream_first_needed(A(&m), &m.s, AT(186)).any.seq, 186);
	add_gap(&m, g, 165, 170);
	CHECK_EQ(first_needed(&m, false), 165);

	/* Among evicted entries, no gap is known to be empty. */
	add_gap(&m, g, 11, 19);
	CHECK_EQ(first_needed(&m, false), 165);
	small_save(&m, AT(60), AT(60));
	CHECK_EQ(first_needed(&m, false), 11);
	model_close(&m);
}

static void
test_search_is_bounded(void)
{
	Model		m;
	StreamGroup *g;

	small_open(&m);
	g = small_group(&m, "g", AT(200));
	for (uint64_t seq = 1; seq < 200; seq += 10)
		add_gap(&m, g, seq, seq);
	CHECK(first_needed(&m, false) > 1 && first_needed(&m, false) < 200);
	model_close(&m);
}

static void
test_pending(void)
{
	PendingRecord gone = {.id = {0, 55}, .consumer = 1, .deleted = true, .time = 1, .count = 1};
	Model		m;
	StreamGroup *g;

	small_open(&m);
	g = small_group(&m, "g", AT(100));
	add_record(&m, g, 150, 1, 1);
	CHECK_EQ(first_needed(&m, false), 101);
	add_record(&m, g, 90, 1, 1);
	CHECK_EQ(first_needed(&m, true), 90);
	add_record(&m, g, 80, 0, PENDING_NEVER - 1);
	add_record(&m, g, 70, 0, PENDING_NEVER);
	CHECK_EQ(first_needed(&m, false), 101);
	CHECK_EQ(stream_first_needed(A(&m), &m.s, STREAMID_MAX).pending, 4);
	CHECK(stream_first_needed(A(&m), &m.s, STREAMID_MAX).parked);
	CHECK_EQ(first_needed(&m, true), 70);
	add_record(&m, g, 60, 1, 1);
	CHECK_EQ(first_needed(&m, true), 60);

	/* Neither a trimmed nor a deleted entry is needed. */
	add_record(&m, g, 5, 1, 1);
	CHECK_EQ(pending_insert(A(&m), &g->pending, &gone, 1, ARENA_NORMAL), ENG_OK);
	CHECK_EQ(first_needed(&m, true), 60);
	model_close(&m);
}

static void
test_pending_ids(void)
{
	Model		m;
	StreamGroup *g;
	StreamGroup *h;
	StreamId	ids[8];

	small_open(&m);
	g = small_group(&m, "g", AT(100));
	h = small_group(&m, "h", AT(100));
	for (uint64_t seq = 10; seq <= 90; seq += 20)
		add_record(&m, g, seq, 1, 1);
	add_record(&m, h, 20, 1, 1);
	add_record(&m, h, 30, 1, 1);
	add_record(&m, h, 100, 1, 1);
	CHECK_EQ(stream_pending_ids(A(&m), &m.s, AT(20), STREAMID_MAX, ids, 4), 4);
	CHECK(ids[0].seq == 20 && ids[1].seq == 30 && ids[2].seq == 50 && ids[3].seq == 70);
	CHECK_EQ(stream_pending_ids(A(&m), &m.s, AT(71), AT(100), ids, 4), 2);
	CHECK(ids[0].seq == 90 && ids[1].seq == 100);
	CHECK_EQ(stream_pending_ids(A(&m), &m.s, AT(31), AT(49), ids, 4), 0);
	model_close(&m);
}

static void
test_entry_times(void)
{
	Model		m;
	StreamGroup *g;

	small_open(&m);
	CHECK_EQ(stream_expires_at(A(&m), &m.s), UINT64_MAX);
	m.s.limits.maxage = 100;
	CHECK_EQ(stream_expires_at(A(&m), &m.s), 101);
	CHECK_EQ(stream_entry_expires_at(A(&m), &m.s, (StreamId) {5000, 0}), 5101);
	CHECK_EQ(stream_entry_expires_at(A(&m), &m.s, (StreamId) {UINT64_MAX - 100, 0}), UINT64_MAX);

	m.s.limits.flags = LIMITS_ACKED;
	CHECK_EQ(stream_expires_at(A(&m), &m.s), UINT64_MAX);
	g = small_group(&m, "g", AT(19));
	add_record(&m, g, 10, 0, PENDING_NEVER);
	CHECK_EQ(stream_expires_at(A(&m), &m.s), 101);
	CHECK_EQ(stream_entry_expires_at(A(&m), &m.s, AT(20)), UINT64_MAX);

	/* Pending jobs that a trim has passed are not due again until the stream changes. */
	m.s.behind = (TrimProgress) {.frontier = AT(20), .applied = m.s.applied};
	CHECK_EQ(stream_expires_at(A(&m), &m.s), UINT64_MAX);
	g->cursor = STREAMID_MAX;
	CHECK_EQ(stream_expires_at(A(&m), &m.s), 101);
	m.s.behind.frontier = (StreamId) {1, 0};
	CHECK_EQ(stream_expires_at(A(&m), &m.s), UINT64_MAX);
	m.s.applied++;
	CHECK_EQ(stream_expires_at(A(&m), &m.s), 101);
	model_trim(&m, STREAMID_MAX);
	CHECK_EQ(stream_expires_at(A(&m), &m.s), UINT64_MAX);
	model_close(&m);
}

static void
test_consumer_times(void)
{
	StreamGroup g = {0};
	Consumer	c = {.seen = 1000};

	CHECK_EQ(consumer_expires_at(&g, &c, 2000), UINT64_MAX);
	g.options.consumer_ttl = 50;
	CHECK_EQ(consumer_expires_at(&g, &c, 2000), 1050);
	c.pending = 1;
	CHECK_EQ(consumer_expires_at(&g, &c, 2000), 2050);
}

int
main(void)
{
	unit_begin("expiry");
	test_gaps();
	test_search_is_bounded();
	test_pending();
	test_pending_ids();
	test_entry_times();
	test_consumer_times();
	return unit_end();
}
