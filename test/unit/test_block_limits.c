/*
 * test_block_limits.c
 *	  Blocks that no encoder writes: each limit of the format is reached, and exceeded by one.
 */
#include "unit.h"

#include "block.h"

/* A block in which all numbers of a kind are equal.  Its entries have only one field. */
typedef struct Spec
{
	int			nodes;
	int			fields;
	const char *last_name;		/* NULL: it is numbered, as the others are */
	int			field;			/* the first in the entries' shape */
	bool		empty_shape;	/* a second one, which nothing uses */
	uint64_t	entries;		/* of each node */
	uint64_t	bytes;			/* likewise */
	uint64_t	node_ms;
	uint64_t	entries_between;
	uint64_t	bytes_between;
	uint64_t	first_ms;
	uint64_t	entry_ms;
	uint64_t	shape;
	int			scale;

	/* With a size, each field has a dictionary, and the entries have them all. */
	uint64_t	size;
	uint64_t	stored;
	uint64_t	values;
	uint64_t	code;
} Spec;

static const StreamId first_id = {1000, 0};
static uint8_t stored[2 * BLOCK_BYTES];
static size_t stored_size;
static NodeBlock block;

static uint8_t *
put_varint(uint8_t *p, uint64_t v)
{
	for (; v >= 128; v >>= 7)
		*p++ = (uint8_t) (v | 128);
	*p++ = (uint8_t) v;
	return p;
}

static uint8_t *
put_names(uint8_t *p, const Spec *s)
{
	for (int f = 0; f < s->fields; f++)
	{
		int			len = f == s->fields - 1 && s->last_name != NULL
			? sprintf((char *) p + 1, "%s", s->last_name) : sprintf((char *) p + 1, "f%d", f);

		p[0] = (uint8_t) (0x80 + len);
		p[len + 1] = (uint8_t) (len + 1);
		p += len + 2;
	}
	return p;
}

static uint8_t *
put_field(uint8_t *p, const Spec *s)
{
	*p++ = s->size > 0 ? BLOCK_CODED : BLOCK_FIXED;
	if (s->size == 0)
		*p++ = (uint8_t) s->scale;
	else
	{
		p = put_varint(put_varint(put_varint(p, s->values), s->size), s->stored);
		p = (uint8_t *) memset(p, 1, s->stored) + s->stored;
	}
	*p++ = 0;
	return put_varint(p, s->code);
}

static bool
opens(Spec s)
{
	uint64_t	numbers[] = {
		0, s.entries, s.bytes, s.node_ms, 0, s.entries_between, s.bytes_between,
		s.first_ms, 0, s.entry_ms, 0, s.shape
	};
	int			in_shape = s.size > 0 ? s.fields : 1;
	uint8_t    *p = put_num(stored, BLOCK_MAGIC, 4);

	*p++ = (uint8_t) s.nodes;
	*p++ = (uint8_t) s.fields;
	*p++ = (uint8_t) (1 + s.empty_shape);
	p = put_names(p, &s);
	*p++ = (uint8_t) in_shape;
	for (int f = 0; f < in_shape; f++)
		*p++ = (uint8_t) (s.field + f);
	if (s.empty_shape)
		*p++ = 0;
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		p = put_varint(put_num(p, 0, 1), numbers[i]);
	for (int f = 0; f < s.fields; f++)
		p = put_field(p, &s);
	stored_size = (size_t) (put_u64(p, 0) - stored);
	return block_open(&block, stored, stored_size, first_id);
}

/* The arguments replace members of a valid block. */
#pragma GCC diagnostic ignored "-Woverride-init"
#define OPENS(...) \
	opens((Spec) {.nodes = 2, .fields = 2, .entries = 4, .bytes = 100, .node_ms = 10, __VA_ARGS__})

static void
test_names_and_shapes(void)
{
	CHECK(OPENS(.fields = BLOCK_FIELDS) && !OPENS(.fields = BLOCK_FIELDS + 1));
	CHECK(OPENS(.last_name = "g0") && !OPENS(.last_name = "f0"));
	CHECK(OPENS(.fields = 40, .last_name = "") && !OPENS(.fields = 40, .last_name = "f17"));

	/* An integer is stored as one. */
	CHECK(OPENS(.last_name = "012") && !OPENS(.last_name = "12"));
	CHECK(OPENS(.field = 1) && !OPENS(.field = 2));
	CHECK(!OPENS(.empty_shape = true));
	CHECK(!OPENS(.shape = 1));
}

static void
test_nodes(void)
{
	CHECK(!OPENS(.nodes = 0) && OPENS(.nodes = 1));
	CHECK(OPENS(.nodes = BLOCK_NODES) && !OPENS(.nodes = BLOCK_NODES + 1));
	CHECK(!OPENS(.entries = 0) && OPENS(.entries = 1));
	CHECK(OPENS(.entries = BLOCK_ENTRIES / 2, .bytes = 100000));
	CHECK(!OPENS(.entries = BLOCK_ENTRIES / 2 + 1, .bytes = 100000));
	CHECK(OPENS(.bytes = 4 * NODE_ENTRY_MIN) && !OPENS(.bytes = 4 * NODE_ENTRY_MIN - 1));
	CHECK(OPENS(.bytes = BLOCK_NODE_BYTES / 2) && !OPENS(.bytes = BLOCK_NODE_BYTES / 2 + 1));
	CHECK(OPENS(.entries_between = BLOCK_GAP_MAX - 1) && !OPENS(.entries_between = BLOCK_GAP_MAX));
	CHECK(OPENS(.bytes_between = BLOCK_GAP_MAX - 1) && !OPENS(.bytes_between = BLOCK_GAP_MAX));
	CHECK(OPENS(.node_ms = UINT64_MAX - first_id.ms));
	CHECK(!OPENS(.node_ms = UINT64_MAX - first_id.ms + 1));
}

static bool
has_ids(void)
{
	StreamId	ids[4];

	return block_ids(&block, 0, ids);
}

static void
test_ids(void)
{
	CHECK(OPENS(.entry_ms = 3) && has_ids());
	CHECK(OPENS(.entry_ms = 3, .first_ms = 1) && !has_ids());	/* it reaches the next node */
	CHECK(OPENS(.nodes = 1, .first_ms = INT64_MAX) && has_ids());
	CHECK(OPENS(.nodes = 1, .first_ms = (uint64_t) INT64_MAX + 1) && !has_ids());

	/* These sums overflow, and would land on ids that pass. */
	CHECK(OPENS(.nodes = 1, .entries = 2, .first_ms = UINT64_MAX, .entry_ms = 2) && !has_ids());
	CHECK(OPENS(.nodes = 1, .entries = 2, .first_ms = 2, .entry_ms = UINT64_MAX) && !has_ids());
}

static void
test_fields(void)
{
	uint16_t	codes[8];

	CHECK(OPENS(.scale = BLOCK_SCALE_MAX) && !OPENS(.scale = BLOCK_SCALE_MAX + 1));

	/* The tenth byte of a varint has one bit. */
	CHECK(OPENS(.code = UINT64_MAX));
	stored[stored_size - BLOCK_PADDING - 1] = 2;
	CHECK(!block_open(&block, stored, stored_size, first_id));

	CHECK(OPENS(.size = 99, .stored = 9, .values = 8));
	CHECK(!OPENS(.size = 99, .stored = 9, .values = 9));	/* more than there are entries */
	CHECK(!OPENS(.size = 99, .stored = 9, .values = 0));
	CHECK(OPENS(.size = 6, .stored = 6, .values = 3));
	CHECK(!OPENS(.size = 5, .stored = 5, .values = 3));
	CHECK(!OPENS(.size = 6, .stored = 7, .values = 3) && !OPENS(.size = 6, .values = 3));
	CHECK(OPENS(.size = BLOCK_NODE_BYTES / 2, .stored = 9, .values = 1));
	CHECK(!OPENS(.size = BLOCK_NODE_BYTES / 2 + 1, .stored = 9, .values = 1));
	CHECK(OPENS(.size = 6, .stored = 6, .values = 3, .code = 2) && block_codes(&block, 0, codes));
	CHECK(OPENS(.size = 6, .stored = 6, .values = 3, .code = 3) && !block_codes(&block, 0, codes));

	/* The room has the offsets, one more than the values, and then the text and its slack. */
	CHECK(OPENS(.fields = 1, .size = 7, .stored = 7, .values = 3));
	CHECK(block.room_bytes >= 4 * sizeof(uint32_t) + 7 + LZ_SLACK);
}

/* As in a node, a text that is an integer must be stored as one. */
static void
test_dictionary(void)
{
	for (int is_digit = 0; is_digit < 2; is_digit++)
	{
		uint8_t		element[] = {0x81, is_digit ? '1' : 'a', 2};
		uint32_t	room[64];

		CHECK(OPENS(.fields = 1, .size = 3, .stored = 3, .values = 1));
		memcpy(stored + stored_size - BLOCK_PADDING - 5, element, sizeof(element));
		block.room = (uint8_t *) room;
		CHECK_EQ(block_dictionary(&block, 0), !is_digit);
	}
}

static void
test_size(void)
{
	uint64_t	most;

	CHECK(OPENS(.fields = 1, .size = 9000, .stored = 8000, .values = 1));
	most = 8000 + BLOCK_BYTES - stored_size;
	CHECK(OPENS(.fields = 1, .size = 9000, .stored = most, .values = 1));
	CHECK(!OPENS(.fields = 1, .size = 9000, .stored = most + 1, .values = 1));
}

/* Such a decimal is too long to be parsed, but a field can have it. */
static void
test_longest_decimal(void)
{
	for (int digits = BLOCK_SCALE_MAX - 1; digits <= BLOCK_SCALE_MAX + 1; digits++)
		for (int sign = 0; sign < 2; sign++)
		{
			uint8_t		element[BLOCK_DECIMAL_ROOM];
			char		spelled[BLOCK_DECIMAL_ROOM];
			int			len = sprintf(spelled, "%s0.%0*d", sign ? "-" : "", digits, 1);
			int			scale = digits < BLOCK_SCALE_MAX ? digits : BLOCK_SCALE_MAX;

			lp_str_write(element, spelled, (size_t) len);
			CHECK(OPENS(.scale = scale, .code = sign ? UINT64_MAX : 1));
			CHECK_EQ(block_may_have_decimal(&block.fields[0], element), len <= BLOCK_SCALE_MAX + 3);
			CHECK(OPENS(.code = 1) && !block_may_have_decimal(&block.fields[0], element));
		}
}

int
main(void)
{
	unit_begin("block_limits");
	test_names_and_shapes();
	test_nodes();
	test_ids();
	test_fields();
	test_dictionary();
	test_size();
	test_longest_decimal();
	return unit_end();
}
