/*
 * test_keyindex.c
 *	  The order key index against an array of entries, with memory limits and failing allocations.
 */
#include "twin.h"
#include "unit.h"
#include "scarce.h"
#include "keyindex.h"

#define NENTRIES	1500
#define NLANES		7

static const uint32_t lanes[NLANES] = {0, 1, 15, 16, 2000, KEY_LANES - 1, KEYLESS_LANE};

static Twin twin;
static KeyIndex x;
static KeyItem items[NENTRIES];
static uint32_t lane_of[NENTRIES];
static bool removed[NENTRIES];

static void
make_entries(void)
{
	StreamId	id = STREAMID_MIN;

	for (int i = 0; i < NENTRIES; i++)
	{
		items[i].after = id;
		if (unit_one_in(4))
			id = (StreamId) {id.ms + (1ULL << unit_below(53)), UINT64_MAX >> unit_below(64)};
		else
			sid_next(&id);
		items[i].id = id = i == NENTRIES - 1 ? STREAMID_MAX : id;
		lane_of[i] = lanes[unit_one_in(2) ? 1 : unit_below(NLANES)];
		removed[i] = false;
	}
}

static StreamId
known_upto(uint32_t lane)
{
	const KeyLane *l = keyindex_lane(&twin.arena, &x, lane);

	return l != NULL && l->partial ? l->resume : x.scanned;
}

/* The queue holds exactly the lane's entries in the range it covers.  Remove some on the way. */
static void
check_lane(uint32_t lane, uint64_t remove_percent)
{
	KeyCursor	at = {.lane = lane};
	KeyItem		item;
	bool		first = true;

	for (int i = 0; i < NENTRIES && sid_cmp(items[i].id, known_upto(lane)) <= 0; i++)
	{
		if (lane_of[i] != lane || removed[i])
			continue;
		CHECK(keyindex_peek(&twin.arena, &x, &at, &item));
		CHECK(memcmp(&item, &items[i], sizeof(item)) == 0);
		CHECK(!first || sid_cmp(keyindex_lane(&twin.arena, &x, lane)->head, item.id) == 0);
		removed[i] = unit_below(100) < remove_percent;
		first = first && removed[i];
		if (removed[i])
			keyindex_remove(&twin.arena, &x, &at);
		else
			keyindex_skip(&twin.arena, &at);
	}
	CHECK(!keyindex_peek(&twin.arena, &x, &at, &item));
}

static void
check_all(void)
{
	const uint16_t *order = keyindex_order(&twin.arena, &x);
	uint32_t	active = 0;

	for (int i = 0; i < NLANES; i++)
	{
		check_lane(lanes[i], 0);
		active += lanes[i] != KEYLESS_LANE && keyindex_lane(&twin.arena, &x, lanes[i]) != NULL;
	}
	CHECK_EQ(x.norder, active);
	for (uint32_t i = 1; i < x.norder; i++)
		CHECK(sid_cmp(keyindex_lane(&twin.arena, &x, order[i - 1])->head,
					  keyindex_lane(&twin.arena, &x, order[i])->head) <= 0);
}

static void
scan_from(StreamId start, uint64_t count, int64_t limit)
{
	KeyScan		scan = {.start = start, .hard_limit = limit, .soft_limit = limit * 3 / 4};
	StreamId	end = sid_cmp(start, x.scanned) < 0 ? x.scanned : STREAMID_MAX;
	StreamId	reached = start;

	for (int i = 0; i < NENTRIES && count > 0 && sid_cmp(items[i].id, end) <= 0; i++)
	{
		if (sid_cmp(items[i].id, start) <= 0)
			continue;
		if (!removed[i] && !keyindex_add(&twin.arena, &x, &scan, lane_of[i], &items[i]))
			break;
		reached = items[i].id;
		count--;
	}
	keyindex_end_scan(&twin.arena, &x, &scan, reached);
	CHECK(x.bytes <= limit);
}

static void
test_random(void)
{
	int64_t		limit = 5000 + (int64_t) unit_below(15000);
	ArenaStats	stats;

	twin_open(&twin, 4 << 20);
	make_entries();
	for (int step = 0; step < 100; step++)
	{
		uint32_t	lane = lanes[unit_below(NLANES)];

		scarce_begin((int) unit_below(30), unit_one_in(2));
		if (unit_one_in(15))
			keyindex_rewind(&twin.arena, &x, items[unit_below(NENTRIES)].after);
		else if (unit_one_in(3))
			check_lane(lane, unit_one_in(3) ? 100 : 30);
		else
			scan_from(known_upto(lane), unit_below(150), limit);
		scarce_end();
		twin_flip(&twin);
		check_all();
	}

	/* With enough memory, one scan completes a lane. */
	scan_from(x.scanned, NENTRIES, 1 << 20);
	for (int i = 0; i < NLANES; i++)
	{
		scan_from(known_upto(lanes[i]), NENTRIES, 1 << 20);
		CHECK(sid_cmp(known_upto(lanes[i]), STREAMID_MAX) == 0);
	}
	check_all();
	keyindex_clear(&twin.arena, &x);
	arena_stats(&twin.arena, &stats);
	CHECK_EQ(stats.used, 0);
	twin_close(&twin);
}

int
main(void)
{
	unit_begin("keyindex");
	for (int i = unit_scale(30); i > 0; i--)
		test_random();
	return unit_end();
}
