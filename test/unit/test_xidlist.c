/*
 * test_xidlist.c
 *	  Lists of transaction ids come back sorted, also across a wraparound.
 */
#include "unit.h"

#include "xidlist.h"

#define MOST	300

static void
test_round_trip(uint32_t n, uint32_t first, uint32_t max_distance)
{
	uint32_t	sorted[MOST] = {0};
	uint32_t	shuffled[MOST];
	uint8_t		bytes[XIDLIST_MAX_BYTES(MOST)];
	size_t		size;
	XidListIter it;
	uint32_t	xid;

	for (uint32_t i = 0; i < n; i++)
	{
		uint32_t	at = (uint32_t) unit_below(i + 1);

		sorted[i] = i == 0 ? first : sorted[i - 1] + (uint32_t) unit_below(max_distance);
		shuffled[i] = at < i ? shuffled[at] : 0;
		shuffled[at] = sorted[i];
	}
	size = xidlist_write(shuffled, n, bytes);
	CHECK(size <= XIDLIST_MAX_BYTES(n));
	CHECK(max_distance > 128 || size <= n + 5);
	CHECK_EQ(xidlist_length(bytes, size), size);
	CHECK_EQ(xidlist_length(bytes, unit_below(size)), 0);
	xidlist_begin(&it, bytes, size);
	for (uint32_t i = 0; i < n; i++)
		CHECK(xidlist_next(&it, &xid) && xid == sorted[i]);
	CHECK(!xidlist_next(&it, &xid));
}

int
main(void)
{
	static const uint8_t empty[] = {0, 1, 0, 0, 0};
	static const uint8_t too_wide[] = {2, 1, 0, 0, 0, 0xFF, 0xFF, 0xFF, 0xFF, 0x1F};

	unit_begin("xidlist");
	CHECK_EQ(xidlist_length(empty, sizeof(empty)), 0);
	CHECK_EQ(xidlist_length(too_wide, sizeof(too_wide)), 0);
	for (int i = unit_scale(500); i > 0; i--)
	{
		uint32_t	n = (uint32_t) unit_between(1, unit_one_in(2) ? 8 : MOST);

		test_round_trip(n, (uint32_t) unit_rand(), INT32_MAX / MOST);
		test_round_trip(n, UINT32_MAX - (uint32_t) unit_below(100), 128);
	}
	return unit_end();
}
