/*
 * test_stream_edges.c
 *	  What random histories show seldom or never: corruption, lack of memory for a tombstone,
 *	  freed memory and headroom, and ids that lie exactly on a boundary.
 */
#include "small_stream.h"
#include "scarce.h"
#include "group_int.h"

static NodePos
node_of(const Model *m, uint64_t seq)
{
	NodePos		pos;

	if (!node_seek(A(m), &m->s, RAX_LE, AT(seq), &pos))
		abort();
	return pos;
}

static EngStatus
finish(Model *m, uint64_t seq)
{
	EngStatus	st = stream_del_unreferenced(A(m), &m->s, &AT(seq), 1);

	if (st == ENG_OK)
		model_remove(m, model_at(m, AT(seq)), 1);
	check_header(m);
	return st;
}

static bool
reports(const Model *m, const char *words)
{
	const char *problem = stream_check(A(m), &m->s);

	return problem != NULL && strstr(problem, words) != NULL;
}

/* While the field has this value, stream_check must report a problem with these words. */
#define CHECK_REPORTS(m, field, value, words) \
	do { \
		typeof(field) sound = (field); \
		(field) = (value); \
		CHECK(reports(m, words)); \
		(field) = sound; \
	} while (0)

static void
test_corruption(void)
{
	Model		m;
	Shelf	   *f = &m.s.shelf;
	StreamNode *node;
	StreamGroup *g;
	IdNode	   *mark;

	small_open(&m);
	g = small_group(&m, "g", AT(0));
	CHECK_REPORTS(&m, m.s.first_id, AT(20), "first id");
	small_save(&m, AT(160), AT(60));
	model_del(&m, AT(20));
	model_del(&m, AT(70));
	node = node_of(&m, 110).n;
	mark = idtree_find(A(&m), &f->removed, AT(70));

	CHECK_REPORTS(&m, node->live, 4, "counts differ");
	CHECK_REPORTS(&m, node->dead, 1, "counts differ");
	CHECK_REPORTS(&m, node->last, AT(140), "node's last id");
	CHECK_REPORTS(&m, m.s.length, 1, "length");
	CHECK_REPORTS(&m, m.s.bytes, 1, "bytes");
	CHECK_REPORTS(&m, m.s.first_id, AT(60), "first id");
	CHECK_REPORTS(&m, m.s.last_id, AT(199), "an entry is above");
	CHECK_REPORTS(&m, m.s.max_deleted_id, AT(201), "greatest deleted id");
	CHECK_REPORTS(&m, m.s.idmp.npairs, 1, "idempotency keys");
	CHECK_REPORTS(&m, m.s.headroom.total.entries, 1, "headroom");
	CHECK_REPORTS(&m, g->last_delivered, AT(1), "above its cursor");
	CHECK_REPORTS(&m, f->trimmed, AT(11), "below the trim id");
	CHECK_REPORTS(&m, f->away, AT(60), "below the last evicted id");
	CHECK_REPORTS(&m, f->saved, AT(69), "above the stored segments");
	CHECK_REPORTS(&m, f->marks_upto, AT(69), "above the highest");
	CHECK_REPORTS(&m, f->removed.nkeys, 3, "tree of ids");
	CHECK_REPORTS(&m, f->away_marked, 0, "tombstones of evicted entries");
	CHECK_REPORTS(&m, f->away_live, 5, "more is evicted");
	CHECK_REPORTS(&m, mark->total, 7, "totals of the tombstones");
	CHECK_REPORTS(&m, mark->key, AT(60), "marked as removed");
	CHECK_REPORTS(&m, mark->value, MARK_LAST, "no beginning");
	CHECK_REPORTS(&m, mark->value, 2 << 4 | MARK_FIRST, "no end");
	check_header(&m);
	model_close(&m);
}

static bool
always_fails(size_t size, ArenaUse use)
{
	(void) size;
	(void) use;
	return true;
}

static void
test_no_memory(void)
{
	Model		m;
	Mark		joined = {{0, 20}, {0, 30}, 2};

	small_open(&m);
	small_save(&m, AT(160), AT(60));
	arena_test_fail = always_fails;
	CHECK_EQ(finish(&m, 20), ENG_NOMEM);
	CHECK_EQ(finish(&m, 70), ENG_NOMEM);
	CHECK_EQ(finish(&m, 170), ENG_OK);
	CHECK_EQ(stream_del_register(A(&m), &m.s, AT(150), 0, ARENA_NORMAL), ENG_NOMEM);
	for (int failing = 0; failing < 2; failing++)
	{
		scarce_begin(failing, false);
		CHECK_EQ(shelf_load_mark(A(&m), &m.s.shelf, &joined, ARENA_NORMAL), ENG_NOMEM);
		CHECK_EQ(m.s.shelf.removed.nkeys, 0);
	}
	scarce_end();
	model_close(&m);
}

static void
add_headroom(Model *m, uint64_t seq)
{
	CHECK_EQ(headroom_add(A(m), &m->s.headroom, AT(seq), (Amount) {1, 1}, ARENA_NORMAL), ENG_OK);
}

static void
test_headroom_lapses(void)
{
	Model		m;

	small_open(&m);
	add_headroom(&m, 10);
	add_headroom(&m, 200);
	model_del(&m, AT(10));
	CHECK_EQ(m.s.headroom.total.entries, 1);
	add_headroom(&m, 15);
	model_trim(&m, AT(16));
	CHECK_EQ(m.s.headroom.total.entries, 1);
	while (m.count > 0)
		model_del(&m, m.item[0].id);
	CHECK_EQ(m.s.headroom.total.entries, 0);
	model_close(&m);
}

static void
test_memory_is_freed(void)
{
	Model		m;
	size_t		room;
	StreamId	ids[10];

	small_open(&m);
	room = arena_room(A(&m), node_of(&m, 60).h);
	for (uint64_t seq = 70; seq <= 90; seq += 10)
		model_del(&m, AT(seq));
	CHECK(arena_room(A(&m), node_of(&m, 60).h) < room);

	/* A queue's first node is compacted once it is more than half dead. */
	for (uint32_t i = 0; i < 4; i++)
	{
		static const uint32_t dead[] = {1, 2, 0, 1};

		CHECK_EQ(finish(&m, m.item[0].id.seq), ENG_OK);
		CHECK_EQ(node_of(&m, 50).n->dead, dead[i]);
	}

	/* Whole nodes are freed without being read. */
	for (int i = 0; i < 10; i++)
		ids[i] = m.item[i].id;
	CHECK_EQ(stream_del_oldest_nodes(A(&m), &m.s, ids, 3), 3);
	CHECK_EQ(stream_del_oldest_nodes(A(&m), &m.s, ids + 3, 7), 5);
	model_remove(&m, 0, 8);

	/* The last node is left alone. */
	while (m.count > 1)
		CHECK_EQ(finish(&m, m.item[0].id.seq), ENG_OK);
	CHECK_EQ(node_of(&m, 200).n->dead, 4);
	model_close(&m);
}

static bool
merges_tombstones(Model *m, uint64_t first, uint64_t second)
{
	Mark		one = {{0, first}, {0, first}, 1};
	Mark		next = {{0, second}, {0, second}, 1};

	model_del(m, one.first);
	model_del(m, next.first);
	return shelf_join(A(m), &m->s, &one, &next);
}

/* A merged tombstone spans neither the start of a node nor the end of the evicted ids. */
static void
test_tombstones_at_boundaries(void)
{
	Model		m;

	small_open(&m);
	small_save(&m, STREAMID_MAX, STREAMID_MIN);
	CHECK(!merges_tombstones(&m, 50, 60));
	small_save(&m, STREAMID_MAX, AT(160));
	CHECK(merges_tombstones(&m, 140, 150));
	small_save(&m, STREAMID_MAX, STREAMID_MAX);
	small_add(&m, 210);
	small_save(&m, STREAMID_MAX, STREAMID_MIN);
	CHECK(!merges_tombstones(&m, 200, 210));
	check_header(&m);
	model_close(&m);
}

/* Among evicted entries the first id is only a lower bound, and may lie in a merged tombstone. */
static void
test_trim_passes_first_id(void)
{
	Model		m;
	Mark		one = {{0, 10}, {0, 10}, 1};
	Mark		next = {{0, 20}, {0, 20}, 1};

	small_open(&m);
	small_save(&m, AT(60), STREAMID_MIN);
	model_del(&m, one.first);
	small_save(&m, AT(60), AT(60));
	model_del(&m, next.first);
	CHECK(shelf_join(A(&m), &m.s, &one, &next));
	model_trim_at(&m, AT(15), 2, false);
	check_header(&m);
	model_close(&m);
}

/* A checkpointed node that a trim has thinned does not join the next one. */
static void
test_last_saved_node(bool next_is_saved, bool committed)
{
	Model		m;

	small_open(&m);
	small_add(&m, 210);
	if (committed)
	{
		small_save(&m, AT(210 + next_is_saved), AT(160));
		CHECK_EQ(m.s.nodes.nkeys, 2);
	}
	else
		m.s.shelf.saving = AT(next_is_saved ? 210 : 200);

	m.s.node_max_entries = 1;
	small_add(&m, 220);
	m.s.node_max_entries = 5;
	model_trim(&m, AT(200));
	CHECK_EQ(node_of(&m, 200).n->live, 1);
	check_header(&m);
	model_close(&m);
}

static void
test_evict_all_but_one_entry(void)
{
	Model		m;

	small_open(&m);
	small_add(&m, 210);
	small_save(&m, STREAMID_MAX, AT(210));
	CHECK_EQ(m.s.length, 1);
	check_header(&m);
	model_close(&m);
}

static void
lower_to(Model *m, uint64_t seq)
{
	StreamHeader h;

	while (model_upto(m, AT(seq)) < m->count)
		model_del(m, m->item[m->count - 1].id);
	stream_get_header(&m->s, &h);
	h.last_id = h.max_deleted_id = m->last = m->max_deleted = AT(seq);

	stream_set_header(A(m), &m->s, &h);
	check_header(m);
}

/* The last id is lowered to the saved id, to the away id, and below the trim id. */
static void
test_lowered_to_boundaries(void)
{
	Model		m;

	small_open(&m);
	small_save(&m, AT(160), AT(60));
	model_del(&m, AT(20));
	lower_to(&m, 150);
	CHECK(!m.s.shelf.cut);
	lower_to(&m, 59);
	CHECK(m.s.shelf.cut);
	model_trim(&m, AT(60));
	lower_to(&m, 5);
	CHECK_EQ(m.s.shelf.trimmed.seq, 6);
	model_close(&m);
}

/* A group that delivers in order, and has delivered up to 0-45 but for the gap from 0-15 on. */
static StreamGroup *
group_with_gap(Model *m)
{
	StreamGroup *g = small_group(m, "g", AT(45));

	g->in_order = true;
	CHECK_EQ(idset_add(A(m), &g->gaps, AT(15), AT(45), ARENA_NORMAL), ENG_OK);
	g->owed += 3;
	return g;
}

static void
test_gap_ending_at_last_delivered(void)
{
	Model		m;
	StreamGroup *g;
	PendingRecord released = {.id = {0, 30}};

	small_open(&m);
	g = group_with_gap(&m);
	CHECK_EQ(pending_insert(A(&m), &g->pending, &released, 1, ARENA_NORMAL), ENG_OK);
	g->owed_records_upto = group_last_owed_record(A(&m), g);
	CHECK_EQ(group_pending_in_lag(A(&m), &m.s, g), 1);
	model_del(&m, AT(20));
	CHECK_EQ(g->entries_read, 1);
	model_trim(&m, AT(41));
	CHECK_EQ(g->entries_read, 3);
	CHECK_EQ(g->gaps.ranges.nkeys, 0);
	model_close(&m);

	/* What a trim takes of evicted entries is known once the lag is counted. */
	small_open(&m);
	g = group_with_gap(&m);
	small_save(&m, AT(60), AT(60));
	model_trim_at(&m, AT(46), 4, false);
	CHECK_EQ(g->entries_read, ENTRIES_READ_DUE);
	group_set_lag(&m.s, g, m.count);
	CHECK_EQ(g->missed, 3);
	model_close(&m);

	/* Above last_delivered, an open transaction may still add to an empty gap. */
	small_open(&m);
	g = group_with_gap(&m);
	g->last_delivered = AT(44);

	model_trim(&m, AT(41));
	CHECK(group_owes(A(&m), g, AT(45)));
	model_close(&m);
}

static bool
count_upto_110(void *arg, StreamId master, const StreamNode *n)
{
	*(uint32_t *) arg += n->live;
	return master.seq < 110;
}

static void
test_each_node(void)
{
	Model		m;
	uint32_t	entries = 0;

	small_open(&m);
	stream_each_node(A(&m), &m.s, count_upto_110, &entries);
	CHECK_EQ(entries, 15);
	model_close(&m);
}

/* A trim is applied under the lock, so it leaves most tombstones to the checkpoint. */
static void
test_obsolete_tombstones_go_in_steps(bool evicted)
{
	const uint64_t marks = 3 * MARKS_AT_ONCE + 1;
	const uint64_t last = 210 + 2 * marks;
	Model		m;
	Shelf	   *f = &m.s.shelf;

	small_open(&m);
	for (uint64_t seq = 201; seq <= last; seq++)
		small_add(&m, seq);
	small_save(&m, STREAMID_MAX, evicted ? STREAMID_MAX : STREAMID_MIN);
	for (uint64_t i = 1; i <= marks; i++)
		CHECK_EQ(finish(&m, 200 + 2 * i), ENG_OK);
	CHECK_EQ(f->removed.nkeys, marks);

	(void) stream_trim(A(&m), &m.s, AT(last), f->put - 1, false);
	CHECK_EQ(stream_length(&m.s), 1);
	CHECK_EQ(f->removed.nkeys, marks - MARKS_AT_ONCE);
	CHECK_SOUND(stream_check(A(&m), &m.s));
	CHECK(!shelf_drop_obsolete(A(&m), f, AT(201)));
	CHECK(shelf_drop_obsolete(A(&m), f, STREAMID_MAX));
	CHECK(shelf_drop_obsolete(A(&m), f, STREAMID_MAX));
	CHECK_EQ(f->removed.nkeys, 1);
	CHECK(!shelf_drop_obsolete(A(&m), f, STREAMID_MAX));
	CHECK_EQ(f->removed.nkeys, 0);
	model_close(&m);
}

int
main(void)
{
	unit_begin("stream_edges");
	test_corruption();
	test_no_memory();
	test_headroom_lapses();
	test_memory_is_freed();
	test_tombstones_at_boundaries();
	test_trim_passes_first_id();
	for (int i = 0; i < 4; i++)
		test_last_saved_node(i & 1, i & 2);
	test_evict_all_but_one_entry();
	test_lowered_to_boundaries();
	test_gap_ending_at_last_delivered();
	test_each_node();
	test_obsolete_tombstones_go_in_steps(false);
	test_obsolete_tombstones_go_in_steps(true);
	return unit_end();
}
