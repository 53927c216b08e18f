/*
 * test_block.c
 *	  Blocks give back their nodes, refuse those that do not suit, and survive any corruption.
 */
#include "unit.h"

#include "block_model.h"
#include "gen.h"

#define NODE_ROOM	(BLOCK_NODE_BYTES + 4096)

/* Nodes that are being made, and then their block. */
typedef struct Batch
{
	int			n;
	BlockInput	nodes[BLOCK_NODES + 1];
	uint8_t    *open;			/* the last node, while entries are added */
	void	   *work;
	BlockOutput out;
} Batch;

static void
close_node(Batch *b)
{
	BlockInput *node = &b->nodes[b->n - (b->n > 0)];

	if (b->open == NULL)
		return;
	node->lp = memcpy(calloc(1, node_bytes(b->open) + BLOCK_SLACK), b->open, node_bytes(b->open));
	b->open = NULL;
}

/* A node without entries, whose master entry has the names of these fields. */
static void
begin_node(Batch *b, StreamId master, uint8_t *fields)
{
	static uint8_t room[NODE_ROOM];
	BlockInput *node = &b->nodes[b->n];

	close_node(b);
	*node = (BlockInput) {master, 1000, 20000, NULL};
	if (b->n++ > 0)
	{
		node->before = node[-1].before + node_live(node[-1].lp);
		node->bytes_before = node[-1].bytes_before + node_bytes(node[-1].lp);
	}
	node_create(b->open = room, fields);
	node_delete(room, master, master);
	node_compact(room);
	free(fields);
}

static void
add(Batch *b, StreamId id, uint8_t *fields)
{
	node_append(b->open, b->nodes[b->n - 1].master, id, fields);
	free(fields);
}

static uint8_t *
copy_list(const uint8_t *fields)
{
	return memcpy(malloc(lp_bytes(fields)), fields, lp_bytes(fields));
}

/* A node of one entry, with the next id. */
static void
add_single(Batch *b, uint8_t *fields)
{
	StreamId	id = {1, (uint64_t) b->n};

	begin_node(b, id, copy_list(fields));
	add(b, id, fields);
}

static void
free_batch(Batch *b)
{
	for (int k = 0; k < b->n; k++)
		free((void *) b->nodes[k].lp);
	free(b->work);
	*b = (Batch) {0};
}

/* Opens the batch's block.  It is valid until the next call. */
static NodeBlock *
opened(const Batch *b)
{
	static NodeBlock block;
	static uint32_t room[BLOCK_NODE_BYTES];

	if (!CHECK(block_open(&block, b->out.bytes, b->out.size, b->nodes[0].master)))
		exit(unit_end());
	block.room = (uint8_t *) room;
	return &block;
}

/* Returns how many nodes the block has taken.  If it fits, they must come back. */
static int
encode(Batch *b)
{
	static uint8_t lp[NODE_ROOM];
	NodeBlock  *block;
	bool		valid;

	close_node(b);
	free(b->work);
	b->work = malloc(block_work_bytes(b->nodes, b->n));
	b->out = block_encode(b->nodes, b->n, b->work);
	if (b->out.nnodes == 0)
		return 0;
	CHECK_EQ(block_verify(&b->out, b->nodes, b->work), b->out.size <= BLOCK_BYTES);
	if (b->out.size > BLOCK_BYTES)
		return b->out.nnodes;
	CHECK_SOUND(block_misread(b->out.bytes, b->out.size, b->nodes[0].master, &valid));
	CHECK(valid);
	block = opened(b);
	CHECK_EQ(block->nnodes, b->out.nnodes);
	for (int i = 0; i < block->nnodes; i++)
	{
		int			k = unit_one_in(2) ? i : (int) unit_below((uint64_t) block->nnodes);
		const BlockInput *node = &b->nodes[k];

		if (CHECK(block_node(block, k, lp)))
			CHECK_MEM(lp, node->lp, node_bytes(node->lp));
		CHECK(sid_cmp(block->nodes[k].master, node->master) == 0);
		CHECK_EQ(b->nodes[0].before + block->nodes[k].before, node->before);
		CHECK_EQ(b->nodes[0].bytes_before + block->nodes[k].bytes_before, node->bytes_before);
	}
	return b->out.nnodes;
}

static void
expect_taken(Batch *b, int nodes)
{
	CHECK_EQ(encode(b), nodes);
	free_batch(b);
}

/* --- the example of docs/internals/formats.md --- */

static const uint8_t example[] = {
	0x01, 0x00, 0x0C, 0xB1, 2, 2, 2,
	0x84, 't', 'e', 'm', 'p', 5, 0x84, 'r', 'o', 'o', 'm', 5,	/* names */
	2, 0, 1, 1, 0,				/* shapes */
	0, 0, 0, 2, 3, 70, 0x38,	/* of each node */
	0, 20, 0, 0, 0, 0, 0, 0,	/* to the next node */
	0, 0, 0, 0,					/* to the first entry */
	2, 0, 0x0C, 0, 0,			/* to each further entry */
	1, 0, 0x08,					/* the entries' shapes */
	1, 1, 2, 0xC6, 0x01, 0x78,	/* temp */
	2, 2, 11, 11, 0x84, 'h', 'a', 'l', 'l', 5, 0x83, 'l', 'a', 'b', 4, 1, 0, 0x02,	/* room */
	0, 0, 0, 0, 0, 0, 0, 0,
};

static void
make_example(Batch *b)
{
	begin_node(b, (StreamId) {1000, 0}, GEN("temp", "", "room", ""));
	add(b, (StreamId) {1000, 0}, GEN("temp", "19.8", "room", "hall"));
	add(b, (StreamId) {1000, 1}, GEN("temp", "20", "room", "lab"));
	begin_node(b, (StreamId) {1020, 0}, GEN("temp", "", "room", ""));
	add(b, (StreamId) {1020, 0}, GEN("temp", "20.1", "room", "hall"));
	add(b, (StreamId) {1023, 0}, GEN("temp", "19.9"));
}

static void
test_example(void)
{
	Batch		b = {0};

	make_example(&b);
	CHECK_EQ(encode(&b), 2);
	if (CHECK_EQ(b.out.size, sizeof(example)))
		CHECK_MEM(b.out.bytes, example, sizeof(example));
	CHECK_EQ(block_find_field(opened(&b), "tem", 3), -1);
	free_batch(&b);
}

/* --- fields --- */

static void
expect_kind(BlockKind kind, int scale, const char *const *values)
{
	Batch		b = {0};

	for (; *values != NULL; values++)
		add_single(&b, GEN("v", *values));
	CHECK_EQ(encode(&b), b.n);
	CHECK_EQ(opened(&b)->fields[0].kind, kind);
	CHECK_EQ(opened(&b)->fields[0].scale, scale);
	free_batch(&b);
}

#define EXPECT_KIND(kind, scale, ...) \
	expect_kind(kind, scale, (const char *const[]) {__VA_ARGS__, NULL})

static void
test_kinds(void)
{
	static const char *const others[] = {
		"", "-", ".", "1.", ".5", "-.5", "-0", "-0.0", "00.5", "01.5", "007", "+1.5", "1e3", "1.5 ",
		"1.2.3", "1..2", "--1.5", "1.5-", "1.:", "1./", "12.", ".55", "9223372036854775808",
		"0.0000000000000000001", "123456789012345678.9",
	};

	EXPECT_KIND(BLOCK_FIXED, 0, "0", "127", "128", "4095", "4096", "-1");
	EXPECT_KIND(BLOCK_FIXED, 0, "32767", "32768", "8388607", "8388608", "2147483647", "2147483648");
	EXPECT_KIND(BLOCK_FIXED, 2, "999999.99", "1000000.00");
	EXPECT_KIND(BLOCK_FIXED, 0, "-9223372036854775808", "9223372036854775807");
	EXPECT_KIND(BLOCK_FIXED, 2, "1.50", "-0.01", "0.00", "100.00", "9.99");
	EXPECT_KIND(BLOCK_FIXED, 17, "0.00000000000000001", "-9.99999999999999999");
	EXPECT_KIND(BLOCK_TRIMMED, 3, "1.5", "100", "0", "-0.125", "-20");
	EXPECT_KIND(BLOCK_TRIMMED, 1, "7", "1.5");
	EXPECT_KIND(BLOCK_LISTED, 0, "1.50", "1.5");
	EXPECT_KIND(BLOCK_LISTED, 0, "9223372036854775807", "0.5");
	EXPECT_KIND(BLOCK_CODED, 0, "a", "1", "a");
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		EXPECT_KIND(BLOCK_LISTED, 0, others[i]);
}

/* Texts of one length that differ only at one place.  Each comes twice, and is stored once. */
static void
expect_distinct(size_t len, size_t place, int distinct)
{
	Batch		b = {0};
	char		value[128] = {0};

	memset(value, 'x', len);
	for (int i = 0; i < 2 * distinct; i++)
	{
		value[place] = (char) ('A' + i % distinct);
		add_single(&b, GEN("v", value, "after", i % 3 == 0 ? "a" : "the other"));
	}
	CHECK_EQ(encode(&b), b.n);
	CHECK_EQ(opened(&b)->fields[0].nvalues, distinct);
	free_batch(&b);
}

/* The same for their names, of which each entry has the other one than its node. */
static void
expect_two_names(size_t len, size_t place)
{
	Batch		b = {0};
	char		name[128] = {0};

	add_single(&b, GEN(memset(name, 'x', len), "1"));
	name[place] = 'y';
	add(&b, (StreamId) {2, 0}, GEN(name, "1"));
	add(&b, (StreamId) {3, 0}, GEN(name, "2"));
	CHECK_EQ(encode(&b), 1);
	CHECK_EQ(opened(&b)->nfields, 2);
	free_batch(&b);
}

static void
test_similar_texts(void)
{
	static const size_t lengths[] = {1, 6, 7, 8, 14, 15, 16, 22, 23, 30, 31, 62, 63, 64, 100};

	for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++)
		for (size_t place = 0; place < lengths[i]; place += place < 32 ? 1 : 9)
		{
			expect_distinct(lengths[i], place, 1);
			expect_distinct(lengths[i], place, 8);
			expect_two_names(lengths[i], place);
		}
}

static bool
may_have(const Batch *b, const char *value)
{
	uint8_t		element[64];

	lp_str_write(element, value, strlen(value));
	return block_may_have_decimal(&opened(b)->fields[0], element);
}

static void
test_decimal_search(void)
{
	Batch		b = {0};

	add_single(&b, GEN("v", "1.5"));
	add_single(&b, GEN("v", "3"));
	encode(&b);
	CHECK(may_have(&b, "1.5") && may_have(&b, "3"));
	CHECK(!may_have(&b, "2") && !may_have(&b, "15") && !may_have(&b, "0.15") && !may_have(&b, "x"));
	CHECK(!may_have(&b, "9223372036854775807") && !may_have(&b, "a text of more than 21 bytes"));
	free_batch(&b);
	add_single(&b, GEN("v", "3.0"));
	encode(&b);
	CHECK(may_have(&b, "3.0") && !may_have(&b, "3") && !may_have(&b, "30"));
	free_batch(&b);
}

/* --- limits --- */

/* n fields, whose names count from `first`. */
static uint8_t *
numbered_fields(int first, int n)
{
	uint8_t    *fields = malloc(LP_EMPTY_SIZE + (size_t) n * 16);
	char		name[16];

	lp_init(fields);
	for (int i = first; i < first + n; i++)
	{
		lp_append(fields, name, (size_t) sprintf(name, "f%d", i));
		lp_append(fields, "1", 1);
	}
	return fields;
}

static void
test_unsuitable_nodes(void)
{
	Batch		b = {0};

	add_single(&b, GEN("a", "1", "a", "2"));
	expect_taken(&b, 0);
	add_single(&b, GEN("a", "1"));
	add_single(&b, GEN("a", "2"));
	add(&b, (StreamId) {2, 0}, GEN("b", "3", "a", "4", "b", "5"));
	expect_taken(&b, 1);

	add_single(&b, GEN("a", "1"));
	add(&b, (StreamId) {2, 0}, GEN("a", "2"));
	node_delete(b.open, b.nodes[0].master, (StreamId) {2, 0});
	expect_taken(&b, 0);

	add_single(&b, numbered_fields(0, BLOCK_FIELDS + 1));
	expect_taken(&b, 0);
	add_single(&b, numbered_fields(0, BLOCK_FIELDS));
	add_single(&b, numbered_fields(BLOCK_FIELDS - 1, 1));
	add_single(&b, numbered_fields(BLOCK_FIELDS, 1));
	expect_taken(&b, 2);

	/* It spells out the names of its master entry, which no append does. */
	add_single(&b, GEN("a", "1"));
	add(&b, (StreamId) {2, 0}, GEN("b", "2"));
	b.open[node_bytes(b.open) - 7] = 'a';
	CHECK(node_validate(b.open, node_bytes(b.open), b.nodes[0].master));
	expect_taken(&b, 0);
}

static void
test_limits(void)
{
	static char text[BLOCK_NODE_BYTES];
	Batch		b = {0};

	for (int k = 0; k <= BLOCK_NODES; k++)
		add_single(&b, GEN("a", "1"));
	expect_taken(&b, BLOCK_NODES);

	for (uint64_t i = 1; i <= BLOCK_ENTRIES + 1; i++)
	{
		if (i % 1024 == 1)
			begin_node(&b, (StreamId) {i, 0}, GEN("a", ""));
		add(&b, (StreamId) {i, 0}, GEN("a", "x"));
	}
	expect_taken(&b, BLOCK_ENTRIES / 1024);

	for (int s = 0; s <= BLOCK_SHAPES; s++)
	{
		uint8_t    *fields = numbered_fields(s % 32, 1 + s / 32);
		StreamId	id = {1, (uint64_t) s};

		if (s == 0 || s == BLOCK_SHAPES)
			begin_node(&b, id, copy_list(fields));
		add(&b, id, fields);
	}
	expect_taken(&b, 1);

	add_single(&b, GEN("a", "1"));
	memset(text, 'x', BLOCK_NODE_BYTES - 2 * node_bytes(b.open) - 6);
	add_single(&b, GEN("a", text));
	CHECK_EQ(node_bytes(b.nodes[0].lp) + node_bytes(b.open), BLOCK_NODE_BYTES);
	add_single(&b, GEN("a", "1"));
	expect_taken(&b, 2);
}

static void
test_places(void)
{
	for (int i = 0; i < 7; i++)
	{
		static const int64_t shifts[] = {-1, BLOCK_GAP_MAX, BLOCK_GAP_MAX - 1};
		Batch		b = {0};

		make_example(&b);
		if (i < 3)
			b.nodes[1].before += (uint64_t) shifts[i];
		else if (i < 6)
			b.nodes[1].bytes_before += (uint64_t) shifts[i - 3];
		else
			b.nodes[1].master = (StreamId) {1000, 1};
		expect_taken(&b, i % 3 == 2 ? 2 : 1);
	}
}

/* --- planted faults --- */

/* Whatever is wrong with a block or differs in its nodes, it is not written. */
static void
test_verify(void)
{
	Batch		b = {0};
	BlockOutput out;
	int			unnoticed = 0;

	make_example(&b);
	encode(&b);
	for (size_t bit = 0; bit < 8 * b.out.size; bit++)
	{
		((uint8_t *) b.out.bytes)[bit / 8] ^= (uint8_t) (1 << bit % 8);
		unnoticed += block_verify(&b.out, b.nodes, b.work);
		((uint8_t *) b.out.bytes)[bit / 8] ^= (uint8_t) (1 << bit % 8);
	}
	CHECK_EQ(unnoticed, 2 + 4 + 4 + 5); /* the bits that fill up four arrays */
	out = b.out;
	out.nnodes--;
	CHECK(!block_verify(&out, b.nodes, b.work));
	for (int i = 0; i < 3; i++)
	{
		uint64_t   *number = i == 0 ? &b.nodes[1].before : i == 1 ? &b.nodes[1].bytes_before
			: &b.nodes[1].master.ms;

		++*number;
		CHECK(!block_verify(&b.out, b.nodes, b.work));
		--*number;
	}
	CHECK(block_verify(&b.out, b.nodes, b.work));
	free_batch(&b);
}

/* Every other value of every byte, and every shorter block. */
static void
test_corrupt_example(void)
{
	uint8_t		bytes[sizeof(example)];
	int			accepted = 0;
	bool		valid;

	for (size_t at = 0; at < sizeof(example); at++)
	{
		CHECK_SOUND(block_misread(example, at, (StreamId) {1000, 0}, &valid));
		CHECK(!valid);
		memcpy(bytes, example, sizeof(example));
		for (int change = 1; change < 256; change++)
		{
			bytes[at] = (uint8_t) (example[at] ^ change);
			CHECK_SOUND(block_misread(bytes, sizeof(bytes), (StreamId) {1000, 0}, &valid));
			accepted += valid;
		}
	}

	/* They are other blocks.  This number changes only with the format. */
	CHECK_EQ(accepted, 5357);
	CHECK_SOUND(block_misread(example, sizeof(example), STREAMID_MIN, &valid));
	CHECK(!valid);
	CHECK_SOUND(block_misread(example, sizeof(example), (StreamId) {UINT64_MAX - 22, 0}, &valid));
	CHECK(!valid);
	CHECK_SOUND(block_misread(example, sizeof(example), (StreamId) {1, UINT64_MAX}, &valid));
	CHECK(!valid);
}

/* --- random nodes --- */

#define STYLES	9

static size_t
random_value(char *buf, int style, uint64_t spread)
{
	uint64_t	v = unit_below(spread);
	int			len;

	switch (unit_one_in(2000) ? 0 : style)
	{
		case 0:
			return gen_string(buf, 200);
		case 1:
			return (size_t) sprintf(buf, "%" PRId64, (int64_t) (v - spread / 4));
		case 2:
			return (size_t) sprintf(buf, "%s%" PRIu64 ".%02d", v % 3 == 1 ? "-" : "", v / 100,
									(int) (v % 100));
		case 3:
			len = sprintf(buf, "%" PRIu64 ".%03d", v / 1000, (int) (v % 1000));
			while (buf[len - 1] == '0')
				len--;
			return (size_t) len - (buf[len - 1] == '.');
		case 4:
			return (size_t) sprintf(buf, "customer-%" PRIu64, v);
		case 5:
			return (size_t) sprintf(buf, "%" PRIx64 "%0*d", v, (int) (v % 150), 0);
		case 6:
			return (size_t) sprintf(buf, "https://example.com/%" PRIu64 "/a/long/path/%d", v % 7,
									(int) (v % 5));
		case 7:
			return (size_t) sprintf(buf, "%c", (int) ('a' + v % 26));
		default:
			return 0;
	}
}

/* What the entries of a batch have in common. */
typedef struct Schema
{
	int			nfields;
	int			styles[BLOCK_FIELDS];
	uint64_t	spreads[BLOCK_FIELDS];
	uint64_t	sparse;			/* one in so many fields is left out */
	uint64_t	ms;
	uint64_t	seq;
} Schema;

static uint8_t *
random_fields(const Schema *s)
{
	uint8_t    *fields = malloc(LP_EMPTY_SIZE + (size_t) s->nfields * 300);
	int			first = unit_one_in(s->sparse) ? (int) unit_below((uint64_t) s->nfields) : 0;
	char		buf[256];

	lp_init(fields);
	for (int i = 0; i < s->nfields; i++)
	{
		int			f = (first + i) % s->nfields;

		if (i > 0 && f < 4 && unit_one_in(s->sparse))
			continue;
		lp_append(fields, buf, (size_t) sprintf(buf, f % 3 == 0 ? "%d" : f % 3 == 1 ? "f%d"
												: "a rather long name %d", f));
		lp_append(fields, buf, random_value(buf, s->styles[f], s->spreads[f]));
	}
	return fields;
}

static uint64_t
random_spread(int bits)
{
	return 1 + (unit_rand() >> (64 - unit_between(1, (uint64_t) bits)));
}

static StreamId
later_id(StreamId id, const Schema *s)
{
	uint64_t	ms = unit_below(s->ms);

	return (StreamId) {id.ms + ms, (ms == 0 ? id.seq + 1 : 0) + unit_below(s->seq)};
}

static void
random_batch(Batch *b)
{
	Schema		s = {.nfields = (int) unit_between(1, unit_one_in(10) ? BLOCK_FIELDS : 6)};
	uint64_t	entries = unit_one_in(3) ? 3 : 1 + 120 / (uint64_t) s.nfields;
	StreamId	id = {unit_rand() >> unit_between(1, 63), 0};

	s.sparse = unit_one_in(2) ? UINT64_MAX : unit_between(2, 20);
	s.ms = unit_one_in(2) ? 3 : random_spread(50);
	s.seq = unit_one_in(2) ? 1 : random_spread(50);
	for (int f = 0; f < s.nfields; f++)
	{
		s.styles[f] = (int) unit_below(STYLES);
		s.spreads[f] = random_spread(unit_one_in(2) ? 8 : 63);
	}
	for (uint64_t n = unit_between(1, 10); n > 0; n--)
	{
		begin_node(b, id = later_id(id, &s), random_fields(&s));
		if (unit_one_in(4))
		{
			b->nodes[b->n - 1].before += unit_below(500);
			b->nodes[b->n - 1].bytes_before += unit_below(50000);
		}
		add(b, unit_one_in(4) ? id = later_id(id, &s) : id, random_fields(&s));
		for (uint64_t i = unit_below(entries); i > 0; i--)
			add(b, id = later_id(id, &s), random_fields(&s));
	}
}

static void
corrupt_at_random(const Batch *b)
{
	uint8_t		bytes[BLOCK_BYTES];
	bool		valid;

	memcpy(bytes, b->out.bytes, b->out.size);
	for (uint64_t n = unit_between(1, 3); n > 0; n--)
		bytes[unit_below(b->out.size)] ^=
			(uint8_t) (unit_one_in(2) ? unit_rand() : 1u << unit_below(8));
	CHECK_SOUND(block_misread(bytes, b->out.size, b->nodes[0].master, &valid));
}

static void
test_random(void)
{
	int			rounds = unit_scale(300);
	int			fitted = 0;

	for (int i = 0; i < rounds; i++)
	{
		Batch		b = {0};

		random_batch(&b);
		CHECK_EQ(encode(&b), b.n);
		fitted += b.out.size <= BLOCK_BYTES;
		for (int k = 0; k < 5 && b.out.size <= BLOCK_BYTES; k++)
			corrupt_at_random(&b);
		free_batch(&b);
	}
	CHECK(fitted > rounds / 2);
}

/* --- compression --- */

static bool
unpacks(const char *in, size_t in_size, const char *want, size_t size)
{
	uint8_t    *copy = memcpy(malloc(in_size), in, in_size);
	LzReader	r = {copy, copy + in_size, malloc(size + LZ_SLACK), size, 0};
	bool		valid = lz_unpack(&r, size);

	if (valid && CHECK_EQ(r.done, size))
		CHECK_MEM(r.out, want, size);
	free(r.out);
	free(copy);
	return valid;
}

#define UNPACKS(in, want)	unpacks(in, sizeof(in) - 1, want, sizeof(want) - 1)

static void
test_lz(void)
{
	char		lines[3200 + LZ_SLACK] = {0};
	uint8_t		few[4000];

	CHECK(UNPACKS("\x22xy\x02\x00\x10!", "xyxyxyxy!"));
	CHECK(UNPACKS("\x1Fx\x01\x00\x01\x10!", "xxxxxxxxxxxxxxxxxxxxx!"));
	CHECK(!UNPACKS("\x22xy\x03\x00\x10!", "xyxyxyxy!"));
	CHECK(!UNPACKS("\x22xy\x00\x00\x10!", "xyxyxyxy!"));
	CHECK(!UNPACKS("\x22xy\x02\x00\x00", "xyxyxyxy"));
	CHECK(!UNPACKS("\x22xy\x02\x00\x10!?", "xyxyxyxy!"));
	CHECK(!UNPACKS("\x22xy\x02\x00\x10!", "xyxyxyxy!?"));
	CHECK(!UNPACKS("\x22xy\x02\x00", "xyxyxyxy!"));
	CHECK(!UNPACKS("\x2Fxy\x02\x00\xFF", "xyxyxyxy!"));
	CHECK(!UNPACKS("\xF0\xFF", "x"));
	CHECK(!UNPACKS("\xF0\x05" "twenty literal bytes\x01\x00\x10!", "too short for them"));

	/* Each line is a match that a few bytes describe. */
	for (int i = 0; i < 100; i++)
		sprintf(lines + 32 * i, "%03d is the number of this line.\n", i);
	CHECK(lz_pack((uint8_t *) lines, 3200, few, &(LzTable) {0}) < 700);

	for (int i = unit_scale(200); i > 0; i--)
	{
		size_t		size = unit_between(1, unit_one_in(50) ? 200000 : unit_one_in(4) ? 40 : 3000);
		uint8_t    *in = calloc(1, size + LZ_SLACK);
		uint8_t    *packed = malloc(lz_bound(size) + LZ_SLACK);
		LzReader	r = {packed, NULL, malloc(size + LZ_SLACK), size, 0};
		LzTable		table = {0};

		for (size_t at = 0; at < size;)
		{
			size_t		distance = unit_one_in(2) ? 0 : unit_below(unit_one_in(2) ? 20 : at);

			for (size_t n = unit_below(unit_one_in(9) ? 600 : 24); n > 0 && at < size; n--, at++)
				in[at] = distance > 0 && distance <= at ? in[at - distance] : (uint8_t) unit_rand();
		}
		r.in_end = packed + lz_pack(in, size, packed, &table);
		CHECK(r.in_end <= packed + lz_bound(size));
		CHECK(unpacks((char *) packed, (size_t) (r.in_end - packed), (char *) in, size));
		while (r.done < size && CHECK(lz_unpack(&r, r.done + 1 + unit_below(size))))
			CHECK_MEM(r.out, in, r.done);
		free(r.out);
		free(packed);
		free(in);
	}
}

int
main(void)
{
	unit_begin("block");
	test_example();
	test_kinds();
	test_similar_texts();
	test_decimal_search();
	test_unsuitable_nodes();
	test_limits();
	test_places();
	test_verify();
	test_lz();
	test_random();
	test_corrupt_example();
	return unit_end();
}
