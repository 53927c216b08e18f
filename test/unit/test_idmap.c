/*
 * test_idmap.c
 *	  The id map against a plain array indexed by id.
 */
#include "twin.h"
#include "unit.h"
#include "scarce.h"
#include "idmap.h"

#define NIDS	20000			/* more than the map's array can hold */

static Twin twin;
static IdMap map;
static uint64_t model[NIDS];

static StreamId
id_at(int i)
{
	return (StreamId) {(uint64_t) i / 7, (uint64_t) i % 7 * (UINT64_MAX / 6)};
}

static uint64_t
bytes_used(void)
{
	ArenaStats	st;

	arena_stats(&twin.arena, &st);
	return st.used;
}

static void
set(int i)
{
	uint64_t	word = unit_rand() | 1;

	if (idmap_set(&twin.arena, &map, id_at(i), word, ARENA_SHRINK))
		model[i] = word;
	else
		CHECK(model[i] == 0 && arena_test_fail != NULL);
}

static void
unset(int i)
{
	idmap_remove(&twin.arena, &map, id_at(i));
	model[i] = 0;
}

static void
check(int nids)
{
	uint64_t	nkeys = 0;
	int			next = 0;
	int			last = 0;

	twin_flip(&twin);
	for (int i = nids - 1; i >= 0; i--)
	{
		StreamId	id = id_at(i);
		uint64_t	word = 0;

		if (model[i] != 0)
		{
			next = i;
			if (nkeys++ == 0)
				last = i;
		}
		CHECK_EQ(idmap_get(&twin.arena, &map, id), model[i]);
		if (CHECK_EQ(idmap_from(&twin.arena, &map, &id, &word), nkeys > 0) && nkeys > 0)
			CHECK(sid_cmp(id, id_at(next)) == 0 && word == model[next]);
	}
	CHECK_EQ(map.nkeys, nkeys);
	CHECK(sid_cmp(idmap_last(&twin.arena, &map), id_at(last)) == 0);
}

static void
clear(void)
{
	idmap_clear(&twin.arena, &map);
	memset(model, 0, sizeof(model));
	CHECK_EQ(bytes_used(), 0);
}

/* Batches in both directions, some of them while allocations fail. */
static void
test_random(int nids)
{
	for (int round = 0; round < 60; round++)
	{
		void		(*change) (int) = unit_one_in(2) ? set : unset;
		int			step = (int) unit_between(1, 3) * (unit_one_in(4) ? -1 : 1);
		int			left = (int) unit_below(nids);

		if (unit_one_in(4))
			scarce_begin((int) unit_below(3), unit_one_in(2));
		for (int i = (int) unit_below(nids); i >= 0 && i < nids && left-- > 0; i += step)
			change(i);
		scarce_end();
		check(nids);
	}
	clear();
}

static void
test_overflow_and_shrink(void)
{
	for (int i = 0; i < NIDS; i++)
		set(i);
	CHECK(map.overflow.nkeys > 0);
	check(NIDS);
	for (int i = 0; i < NIDS; i++)
		if (i % 5000 != 0)
			unset(i);
	check(NIDS);
	CHECK(bytes_used() <= 4096);
	clear();
}

/* A window that slides past one lasting key allocates only while it grows. */
static void
test_sliding_window(void)
{
	scarce_begin(-1, false);
	for (int i = 0; i < NIDS; i++)
	{
		set(i);
		if (i > 100)
			unset(i - 100);
	}
	scarce_end();
	CHECK(scarce.asked <= 5);
	check(NIDS);
	clear();
}

int
main(void)
{
	unit_begin("idmap");
	twin_open(&twin, (size_t) 8 << 20);
	test_overflow_and_shrink();
	test_sliding_window();
	for (int i = unit_scale(8); i > 0; i--)
	{
		test_random(40);
		test_random(1500);
	}
	CHECK_SOUND(arena_check(&twin.arena));
	twin_close(&twin);
	return unit_end();
}
