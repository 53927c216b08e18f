/*
 * test_idtree.c
 *	  The treap against an array that holds the value of each key.
 */
#include "twin.h"
#include "unit.h"
#include "scarce.h"
#include "idtree.h"

#define NKEYS		600
#define MANY		50000

typedef struct Model
{
	Twin		t;
	IdTree		tree;
	uint64_t	value[NKEYS];	/* 0: the key is not in the tree */
} Model;

/* The first and the last key are the extreme ids. */
static StreamId
key_at(int i)
{
	return i == NKEYS - 1 ? STREAMID_MAX : (StreamId) {(uint64_t) i / 7, (uint64_t) i % 7};
}

static void
check_node(const Model *m, const IdNode *node, int want)
{
	if (CHECK_EQ(node != NULL, want >= 0) && node != NULL)
	{
		CHECK(sid_cmp(node->key, key_at(want)) == 0);
		CHECK_EQ(node->value, m->value[want]);
	}
}

static void
check(const Model *m)
{
	const Arena *a = &m->t.arena;
	uint64_t	n = 0;
	int			upto = -1;
	int			above = -1;

	CHECK_SOUND(idtree_check(a, &m->tree));
	for (int i = 0; i < NKEYS; i++)
	{
		n += m->value[i] != 0;
		upto = m->value[i] != 0 ? i : upto;
		check_node(m, idtree_upto(a, &m->tree, key_at(i)), upto);
		check_node(m, idtree_find(a, &m->tree, key_at(i)), upto == i ? i : -1);
	}
	for (int i = NKEYS - 1; i >= 0; i--)
	{
		check_node(m, idtree_above(a, &m->tree, key_at(i)), above);
		above = m->value[i] != 0 ? i : above;
	}
	CHECK_EQ(m->tree.nkeys, n);
}

/* Insert the key, or remove it if it is there. */
static void
toggle(Model *m, int i, ArenaUse use)
{
	IdNode	   *node;

	if (m->value[i] != 0)
	{
		idtree_remove(&m->t.arena, &m->tree, key_at(i));
		m->value[i] = 0;
	}
	else if (CHECK((node = idtree_insert(&m->t.arena, &m->tree, key_at(i), use)) != NULL))
		node->value = m->value[i] = unit_between(1, 1000);
}

static void
model_close(Model *m)
{
	ArenaStats	stats;

	idtree_clear(&m->t.arena, &m->tree);
	arena_stats(&m->t.arena, &stats);
	CHECK_EQ(stats.used, 0);
	twin_close(&m->t);
}

static void
test_random(void)
{
	Model		m = {0};

	twin_open(&m.t, (size_t) 1 << 20);
	for (int i = 0; i < 3000; i++)
	{
		toggle(&m, (int) unit_below(NKEYS), ARENA_NORMAL);
		if (unit_one_in(100))
			twin_flip(&m.t);
		if (unit_one_in(100))
			check(&m);
	}
	check(&m);
	model_close(&m);
}

/* A key weighs one less than its value, so that some weigh nothing. */
static void
test_weights(void)
{
	Model		m = {0};
	Arena	   *a = &m.t.arena;

	twin_open(&m.t, (size_t) 1 << 20);
	for (int step = 0; step < 3000; step++)
	{
		int			i = (int) unit_below(NKEYS);
		int			hi = (int) unit_between(i, NKEYS - 1);
		IdNode	   *node = idtree_find(a, &m.tree, key_at(i));
		uint64_t	sum = 0;

		for (int k = i; k <= hi; k++)
			sum += m.value[k] - (m.value[k] != 0);
		CHECK_EQ(idtree_sum(a, &m.tree, key_at(i), key_at(hi)), sum);

		if (node == NULL)
			idtree_insert_weighted(a, &m.tree, key_at(i), ARENA_NORMAL)->value = m.value[i] = 1;
		else if (unit_one_in(3))
		{
			CHECK_EQ(idtree_weight(a, node), m.value[i] - 1);
			idtree_remove_weighted(a, &m.tree, key_at(i));
			m.value[i] = 0;
		}
		else
		{
			node->value = m.value[i] = unit_between(1, 5);
			idtree_set_weight(a, &m.tree, node, m.value[i] - 1);
		}
	}
	check(&m);
	model_close(&m);
}

/* In a full arena an insert changes nothing, unless it was charged. */
static void
test_charge(void)
{
	Model		m = {0};
	ArenaCharge charge = {0};
	EngHandle	ballast;

	twin_open(&m.t, (size_t) 1 << 20);
	idtree_charge(&charge, NKEYS);
	CHECK(arena_charge(&m.t.arena, &charge, ARENA_NORMAL));
	ballast = scarce_fill(&m.t.arena);
	for (int i = 0; i < NKEYS; i++)
	{
		if (i == 0)
			CHECK(idtree_insert(&m.t.arena, &m.tree, key_at(i), ARENA_NORMAL) == NULL);
		toggle(&m, i, ARENA_CHARGED);
	}
	check(&m);
	arena_uncharge(&m.t.arena, &charge);
	scarce_unfill(&m.t.arena, ballast);
	model_close(&m);
}

static int
height(const Arena *a, EngHandle h)
{
	const IdNode *node = arena_ptr(a, h);
	int			left;
	int			right;

	if (h == 0)
		return 0;
	left = height(a, node->child[0]);
	right = height(a, node->child[1]);
	return 1 + (left > right ? left : right);
}

/* Keys and handles both rise steadily in practice, which must not unbalance the tree. */
static void
test_height(void)
{
	Model		m = {0};

	twin_open(&m.t, (size_t) 8 << 20);
	for (uint64_t i = 0; i < MANY; i++)
		CHECK(idtree_insert(&m.t.arena, &m.tree, (StreamId) {i, 0}, ARENA_NORMAL) != NULL);
	CHECK(height(&m.t.arena, m.tree.root) < 60);
	for (uint64_t i = 0; i < MANY; i += 2)
		idtree_remove(&m.t.arena, &m.tree, (StreamId) {i, 0});
	CHECK(height(&m.t.arena, m.tree.root) < 60);
	CHECK_SOUND(idtree_check(&m.t.arena, &m.tree));
	model_close(&m);
}

int
main(void)
{
	unit_begin("idtree");
	for (int i = unit_scale(5); i > 0; i--)
	{
		test_random();
		test_weights();
	}
	test_charge();
	test_height();
	return unit_end();
}
