/*
 * block_read.c
 *	  Reading a block, which may be malformed.
 */
#include <stdckdint.h>

#include "block_decimal.h"
#include "listpack_walk.h"

/* --- opening --- */

/* After a failure it stays at its end, and returns zeros. */
typedef struct Cursor
{
	const uint8_t *p;
	const uint8_t *end;			/* where the padding begins */
	bool		failed;
} Cursor;

static bool
require(Cursor *c, bool holds)
{
	if (!holds)
		*c = (Cursor) {c->end, c->end, true};
	return !c->failed;
}

static const uint8_t *
take_bytes(Cursor *c, size_t n)
{
	if (!require(c, n <= (size_t) (c->end - c->p)))
		return c->end;
	c->p += n;
	return c->p - n;
}

static uint32_t
take_byte(Cursor *c)
{
	return *take_bytes(c, 1);
}

static uint64_t
take_long_varint(Cursor *c)
{
	uint64_t	v = 0;

	for (int shift = 0;; shift += 7)
	{
		uint64_t	byte = take_byte(c);

		if (!require(c, shift < 63 || byte <= 1))
			return 0;
		v |= (byte & 127) << shift;
		if (byte < 128)
			return v;
	}
}

static inline uint64_t
take_varint(Cursor *c)
{
	return c->p < c->end && *c->p < 128 ? *c->p++ : take_long_varint(c);
}

/* A varint from 1 to `most`. */
static uint32_t
take_count(Cursor *c, uint64_t most)
{
	uint64_t	v = take_varint(c);

	return require(c, v >= 1 && v <= most) ? (uint32_t) v : 0;
}

static BlockNumbers
take_numbers(Cursor *c, uint32_t n)
{
	uint32_t	bits = take_byte(c);
	uint64_t	base = take_varint(c);
	const uint8_t *bytes = take_bytes(c, (n * bits + 7) / 8);

	if (!require(c, bits <= 56 || bits == 64))
		return (BlockNumbers) {.bytes = c->end};
	return (BlockNumbers) {bytes, base, bits < 64 ? (UINT64_C(1) << bits) - 1 : UINT64_MAX, bits};
}

/* Moves an id on by at least `least`, which is 0 or 1.  Returns false if it would overflow. */
static inline bool
step_id(StreamId *id, uint64_t ms, uint64_t seq, uint64_t least)
{
	if (ms == 0)
		return !ckd_add(&id->seq, id->seq, seq) && !ckd_add(&id->seq, id->seq, least);
	id->seq = seq;
	return !ckd_add(&id->ms, id->ms, ms);
}

/* Names often differ only in a number at their end. */
static uint8_t
name_hash(const uint8_t *name, size_t n)
{
	return (uint8_t) (name[n - 2] + 10 * name[n > 2 ? n - 3 : 0] + 101 * name[1] + 37 * n);
}

static void
take_names(Cursor *c, NodeBlock *b)
{
	bool		seen[256] = {0};

	for (int f = 0; f < b->nfields; f++)
	{
		size_t		n = lp_check_elem(c->p, c->end, true);
		const uint8_t *name = take_bytes(c, n);

		if (!require(c, n > 0))
			return;
		for (int other = 0; seen[name_hash(name, n)] && other < f; other++)
			if (b->fields[other].name_bytes == n)
				require(c, memcmp(b->fields[other].name, name, n) != 0);
		seen[name_hash(name, n)] = true;
		b->fields[f].name = name;
		b->fields[f].name_bytes = (uint32_t) n;
	}
}

static void
take_shapes(Cursor *c, NodeBlock *b)
{
	int			nfields = b->nfields;

	for (int s = 0; s < b->nshapes; s++)
	{
		uint32_t	n = take_byte(c);
		const uint8_t *fields = take_bytes(c, n);
		uint64_t	has = 0;

		if (!require(c, n > 0))
			return;
		for (const uint8_t *f = fields; f < fields + n; f++)
		{
			if (*f >= nfields || (has >> *f & 1) != 0)
			{
				(void) require(c, false);
				return;
			}
			has |= UINT64_C(1) << *f;
		}
		b->shapes[s] = fields - 1;
		b->has[s] = has;
	}
}

static void
take_nodes(Cursor *c, NodeBlock *b, StreamId id)
{
	uint32_t	n = (uint32_t) b->nnodes;
	BlockNumbers shapes = take_numbers(c, n);
	BlockNumbers entries = take_numbers(c, n);
	BlockNumbers sizes = take_numbers(c, n);
	BlockNumbers ms = take_numbers(c, n - 1);
	BlockNumbers seq = take_numbers(c, n - 1);
	BlockNumbers entries_between = take_numbers(c, n - 1);
	BlockNumbers bytes_between = take_numbers(c, n - 1);
	BlockNode	node = {.master = id};
	uint32_t	all_bytes = 0;

	for (uint32_t k = 0; k < n; k++)
	{
		uint64_t	shape = block_number(&shapes, k);
		uint64_t	count = block_number(&entries, k);
		uint64_t	bytes = block_number(&sizes, k);

		if (!require(c, shape < (uint64_t) b->nshapes && count >= 1 &&
					 count <= BLOCK_ENTRIES - node.first && bytes >= count * NODE_ENTRY_MIN &&
					 bytes <= BLOCK_NODE_BYTES - all_bytes))
			return;
		node.shape = (uint32_t) shape;
		node.entries = (uint32_t) count;
		node.bytes = (uint32_t) bytes;
		b->nodes[k] = node;
		node.first += node.entries;
		all_bytes += node.bytes;
		if (k + 1 == n)
			break;
		require(c, step_id(&node.master, block_number(&ms, k), block_number(&seq, k), 1) &&
				block_number(&entries_between, k) < BLOCK_GAP_MAX &&
				block_number(&bytes_between, k) < BLOCK_GAP_MAX);
		node.before += count + block_number(&entries_between, k);
		node.bytes_before += bytes + block_number(&bytes_between, k);
	}
	b->entries = node.first;
}

/* Sets each field's `next` to its number of values in the first n entries. */
static bool
count_values(NodeBlock *b, uint32_t n)
{
	uint32_t	counts[BLOCK_SHAPES];
	uint32_t	values[BLOCK_FIELDS];
	BlockNumbers shapes = b->shape;
	uint64_t	nshapes = (uint64_t) b->nshapes;

	memset(counts, 0, nshapes * sizeof(counts[0]));
	if (shapes.bits == 0 && shapes.base < nshapes)
		counts[shapes.base] = n;
	else
		for (uint32_t i = 0; i < n; i++)
		{
			uint64_t	shape = block_number(&shapes, i);

			if (shape >= nshapes)
				return false;
			counts[shape]++;
		}
	memset(values, 0, (size_t) b->nfields * sizeof(values[0]));
	for (uint64_t s = 0; s < nshapes; s++)
		for (const uint8_t *f = b->shapes[s] + *b->shapes[s]; f > b->shapes[s]; f--)
			values[*f] += counts[s];
	for (int f = 0; f < b->nfields; f++)
		b->fields[f].next = values[f];
	return true;
}

static void
take_dictionary(Cursor *c, NodeBlock *b, BlockField *field, uint32_t *all_bytes)
{
	uint32_t	size;
	uint32_t	stored;
	const uint8_t *bytes;

	field->nvalues = field->kind == BLOCK_CODED ? take_count(c, field->count) : field->count;
	size = take_count(c, BLOCK_NODE_BYTES - *all_bytes);
	stored = take_count(c, size);
	bytes = take_bytes(c, stored);
	require(c, field->nvalues >= 1 && field->nvalues <= size / 2);
	*all_bytes += size;
	field->lz = (LzReader) {.in = bytes, .in_end = bytes + (c->failed ? 0 : stored), .size = size};
	field->compressed = stored < size;
	field->room_at = b->room_bytes;
	b->room_bytes += (field->nvalues + 1 + (size + LZ_SLACK + 3) / 4) * sizeof(uint32_t);
}

static void
take_fields(Cursor *c, NodeBlock *b)
{
	uint32_t	all_bytes = 0;

	b->room_bytes = 0;
	for (BlockField *field = b->fields; field < b->fields + b->nfields; field++)
	{
		uint32_t	kind = take_byte(c);

		if (!require(c, kind <= BLOCK_LISTED))
			return;
		field->kind = (BlockKind) kind;
		field->count = field->next;
		field->next = field->checked = field->nvalues = 0;
		field->text = NULL;
		field->scale = block_has_dictionary(field) ? 0 : (int) take_byte(c);
		require(c, field->scale <= BLOCK_SCALE_MAX);
		if (block_has_dictionary(field))
			take_dictionary(c, b, field, &all_bytes);
		if (field->kind != BLOCK_LISTED)
			field->values = take_numbers(c, field->count);
	}
}

bool
block_open(NodeBlock *b, const uint8_t *bytes, size_t size, StreamId id)
{
	Cursor		c;

	if (size < 4 + BLOCK_PADDING || size > BLOCK_BYTES || !is_block(bytes, size) ||
		get_u64(bytes + size - BLOCK_PADDING) != 0)
		return false;
	c = (Cursor) {bytes + 4, bytes + size - BLOCK_PADDING, false};
	b->nnodes = (int) take_byte(&c);
	b->nfields = (int) take_byte(&c);
	b->nshapes = (int) take_byte(&c);
	if (b->nnodes < 1 || b->nnodes > BLOCK_NODES || b->nfields > BLOCK_FIELDS)
		return false;
	take_names(&c, b);
	take_shapes(&c, b);
	take_nodes(&c, b, id);
	if (c.failed)
		return false;
	b->first_ms = take_numbers(&c, (uint32_t) b->nnodes);
	b->first_seq = take_numbers(&c, (uint32_t) b->nnodes);
	b->ms = take_numbers(&c, b->entries - (uint32_t) b->nnodes);
	b->seq = take_numbers(&c, b->entries - (uint32_t) b->nnodes);
	b->shape = take_numbers(&c, b->entries);
	if (!count_values(b, b->entries))
		return false;
	take_fields(&c, b);
	b->next_node = 0;
	return !c.failed && c.p == c.end;
}

int
block_find_field(const NodeBlock *b, const void *name, size_t len)
{
	for (int f = 0; f < b->nfields; f++)
		if (lp_equal(b->fields[f].name, name, len))
			return f;
	return -1;
}

/* --- ids --- */

static bool
first_id(const NodeBlock *b, int k, StreamId *id)
{
	*id = b->nodes[k].master;
	return step_id(id, block_number(&b->first_ms, (uint32_t) k),
				   block_number(&b->first_seq, (uint32_t) k), 0) && !sid_is_zero(*id);
}

static bool
is_last_id(const NodeBlock *b, int k, StreamId id)
{
	return id.ms - b->nodes[k].master.ms <= INT64_MAX &&
		(k + 1 == b->nnodes || sid_cmp(id, b->nodes[k + 1].master) < 0);
}

bool
block_ids(const NodeBlock *b, int node, StreamId *ids)
{
	BlockNumbers ms = b->ms;
	BlockNumbers seq = b->seq;
	uint32_t	step = b->nodes[node].first - (uint32_t) node;
	uint32_t	end = step + b->nodes[node].entries - 1;
	StreamId	id;

	if (!first_id(b, node, &id))
		return false;
	for (*ids++ = id; step < end; step++, *ids++ = id)
		if (!step_id(&id, block_number(&ms, step), block_number(&seq, step), 1))
			return false;
	return is_last_id(b, node, id);
}

/* --- dictionaries --- */

/* Makes at least this many bytes of the dictionary readable, or all. */
static bool
unpack_text(NodeBlock *b, BlockField *field, size_t want)
{
	if (field->text == NULL)
	{
		field->offsets = (uint32_t *) (b->room + field->room_at);
		field->offsets[0] = 0;
		field->text = field->lz.out = (uint8_t *) (field->offsets + field->nvalues + 1);
		if (!field->compressed)
			memcpy(field->text, field->lz.in, field->lz.done = field->lz.size);
	}
	return lz_unpack(&field->lz, want);
}

/* Checks values up to the nth, as far as they are unpacked. */
static void
check_values(BlockField *field, uint32_t n)
{
	const uint8_t *start = field->text;
	const uint8_t *end = start + field->lz.done;
	uint32_t   *offsets = field->offsets;
	uint32_t	i = field->checked;
	size_t		at = offsets[i];

	for (size_t bytes; i < n && (bytes = lp_check_elem(start + at, end, true)) != 0;)
		offsets[++i] = (uint32_t) (at += bytes);
	field->checked = i;
}

/* Makes the first n values readable, or all.  Their share of the bytes is a guess. */
static bool
reach_values(NodeBlock *b, BlockField *field, uint32_t n)
{
	size_t		size = field->lz.size;

	n = n < field->nvalues ? n : field->nvalues;
	if (!unpack_text(b, field, size * n / field->nvalues + size / 32))
		return false;
	check_values(field, n);
	if (field->checked < n && unpack_text(b, field, size))
		check_values(field, n);
	return field->checked >= n && (n < field->nvalues || field->offsets[n] == size);
}

bool
block_dictionary(NodeBlock *b, int field)
{
	return reach_values(b, &b->fields[field], b->fields[field].nvalues);
}

const uint8_t *
block_dictionary_bytes(NodeBlock *b, int field, size_t *size)
{
	BlockField *of = &b->fields[field];

	*size = of->lz.size;
	return unpack_text(b, of, *size) ? of->text : NULL;
}

bool
block_codes(const NodeBlock *b, int field, uint16_t *restrict codes)
{
	const BlockField *of = &b->fields[field];
	uint32_t	count = of->count;
	uint64_t	nvalues = of->nvalues;

	if (of->kind == BLOCK_LISTED)
	{
		for (uint32_t i = 0; i < count; i++)
			codes[i] = (uint16_t) i;
		return true;
	}
	for (uint32_t i = 0; i < count; i++)
	{
		uint64_t	code = block_number(&of->values, i);

		if (code >= nvalues)
			return false;
		codes[i] = (uint16_t) code;
	}
	return true;
}

/* --- decimals --- */

/* Where the compiler knows some of the bytes, it would make several stores of put_u64. */
static inline void
put_word(uint8_t *p, uint64_t v)
{
#ifdef ENG_LITTLE_ENDIAN
	memcpy(p, &v, sizeof(v));
#else
	(void) put_u64(p, v);
#endif
}

/* It may write eight bytes, however few it needs. */
static LP_ALWAYS_INLINE uint8_t *
put_int(uint8_t *p, int64_t v)
{
	uint64_t	u = (uint64_t) v;
	uint64_t	n;

	if (u < 128)
	{
		put_word(p, u | 1 << 8);
		return p + 2;
	}
	if (u < 4096)
	{
		put_word(p, 0xC0 | u >> 8 | (u & 255) << 8 | 2 << 16);
		return p + 3;
	}
	if (u <= INT16_MAX)
	{
		put_word(p, 0xF1 | u << 8 | 3 << 24);
		return p + 4;
	}
	if (u > INT32_MAX)
		return p + lp_int_write(p, v);
	n = 4u + (u >= 1 << 23);
	put_word(p, (0xF1 + n - 3) | u << 8 | n << 8 * n);
	return p + n + 1;
}

/* The eight digits of a number, one in each byte, with the last in the highest. */
static inline uint64_t
spread_digits(uint32_t n)
{
	uint64_t	v = n < 10000 ? (uint64_t) n << 32 : n / 10000 | (uint64_t) (n % 10000) << 32;
	uint64_t	high = v * 10486 >> 20 & 0x0000007F0000007F;	/* each half by 100 */

	v = high | (v - 100 * high) << 16;
	high = v * 103 >> 10 & 0x000F000F000F000F;	/* each quarter by 10 */
	return high | (v - 10 * high) << 8;
}

/* The next two write digits and a point, and return their end.  The scale is not 0. */
static inline uint8_t *
put_short_fraction(uint8_t *p, uint32_t digits, unsigned scale)
{
	uint64_t	v = spread_digits(digits);
	unsigned	zeros = (unsigned) __builtin_ctzll(v | UINT64_C(1) << (56 - 8 * scale)) / 8;

	v |= 0x3030303030303030;
	put_word(p, v >> 8 * zeros);
	p += 8 - zeros - scale;
	*p++ = '.';
	put_word(p, v >> (64 - 8 * scale));
	return p + scale;
}

static __attribute__((noinline))
uint8_t *
put_long_fraction(uint8_t *p, uint64_t digits, unsigned scale)
{
	unsigned	n = 1;

	for (uint64_t rest = digits; rest >= 10; rest /= 10)
		n++;
	n = n > scale ? n : scale + 1;
	p[n - scale] = '.';
	for (unsigned i = 0; i < n; i++, digits /= 10)
		p[n - i - (i >= scale)] = (uint8_t) ('0' + digits % 10);
	return p + n + 1;
}

static LP_ALWAYS_INLINE uint8_t *
put_decimal(uint8_t *p, int64_t digits, unsigned scale, bool trimmed)
{
	uint64_t	rest;
	uint8_t    *t = p + 1;

	for (; trimmed && scale > 0 && digits % 10 == 0; scale--)
		digits /= 10;
	if (scale == 0)
		return put_int(p, digits);
	rest = (uint64_t) digits;
	if (digits < 0)
	{
		*t++ = '-';
		rest = 0 - rest;
	}
	t = rest < 100000000 && scale < 8 ? put_short_fraction(t, (uint32_t) rest, scale)
		: put_long_fraction(t, rest, scale);
	*p = (uint8_t) (0x80 + (t - p - 1));
	*t = (uint8_t) (t - p);
	return t + 1;
}

size_t
block_decimal_element(uint8_t *p, int64_t digits, int scale, bool trimmed)
{
	return (size_t) (put_decimal(p, digits, (unsigned) scale, trimmed) - p);
}

bool
block_may_have_decimal(const BlockField *field, const uint8_t *element)
{
	BlockNumbers values = field->values;
	int64_t		digits;
	int			scale;

	/* A field can have longer decimals than are parsed. */
	if (!block_parse_decimal(element, &digits, &scale))
		return field->scale > 0 && lp_short_len(element) > BLOCK_SCALE_MAX + 1 &&
			lp_short_len(element) <= BLOCK_SCALE_MAX + 3;
	if (field->kind == BLOCK_FIXED ? scale != field->scale : scale > field->scale)
		return false;
	for (; scale < field->scale; scale++)
		if (ckd_mul(&digits, digits, 10))
			return false;
	if ((uint64_t) digits - values.base > values.mask)
		return false;
	for (uint32_t i = 0, n = field->count; i < n; i++)
		if (block_number(&values, i) == (uint64_t) digits)
			return true;
	return false;
}

/* --- rebuilding nodes --- */

/*
 * The next two return where the next element goes, or NULL.  They first check that they begin
 * within the node, so that only a short element and a few numbers can reach into the slack.
 */
static inline uint8_t *
put_name(uint8_t *p, const uint8_t *end, const BlockField *field)
{
	if ((ptrdiff_t) field->name_bytes > end - p)
		return NULL;

	/* Shapes, numbers and the padding follow each name. */
	if (field->name_bytes <= 16)
		memcpy(p, field->name, 16);
	else
		memcpy(p, field->name, field->name_bytes);
	return p + field->name_bytes;
}

/* `ahead` is the number of values that the node may yet need.  No decimal is below `checked`. */
static LP_ALWAYS_INLINE uint8_t *
put_value(uint8_t *p, const uint8_t *end, NodeBlock *b, BlockField *field, uint32_t ahead)
{
	uint64_t	v = field->next++;
	const uint8_t *from;
	size_t		n;

	if (p > end)
		return NULL;
	if (field->kind != BLOCK_LISTED)
		v = block_number(&field->values, (uint32_t) v);
	if (v >= field->checked)
	{
		if (!block_has_dictionary(field))
			return put_decimal(p, (int64_t) v, (unsigned) field->scale,
							   field->kind == BLOCK_TRIMMED);
		if (v >= field->nvalues || !reach_values(b, field, (uint32_t) v + ahead))
			return NULL;
	}
	from = &field->text[field->offsets[v]];
	n = field->offsets[v + 1] - field->offsets[v];
	memcpy(p, from, LZ_SLACK);
	if (__builtin_expect(n <= LZ_SLACK, 1))
		return p + n;
	if (n <= 2 * LZ_SLACK)
		memcpy(p + LZ_SLACK, from + LZ_SLACK, LZ_SLACK);
	else if ((ptrdiff_t) n <= end - p)
		memcpy(p, from, n);
	else
		return NULL;
	return p + n;
}

static uint8_t *
put_master(uint8_t *p, const uint8_t *end, const NodeBlock *b, const BlockNode *node)
{
	const uint8_t *shape = b->shapes[node->shape];

	lp_int32_write(p, (int32_t) node->entries);
	lp_int32_write(p + LP_INT32_SIZE, 0);
	p = put_int(p + 2 * LP_INT32_SIZE, shape[0]);
	for (int i = 1; i <= shape[0] && p != NULL; i++)
		p = put_name(p, end, &b->fields[shape[i]]);
	return p != NULL ? put_int(p, 0) : NULL;
}

static __attribute__((noinline))
uint8_t *
put_own_fields(uint8_t *p, const uint8_t *end, NodeBlock *b, const uint8_t *shape, uint32_t ahead)
{
	p = put_int(p, shape[0]);
	for (const uint8_t *last = shape + shape[0]; p != NULL && shape < last;)
	{
		BlockField *field = &b->fields[*++shape];

		if ((p = put_name(p, end, field)) != NULL)
			p = put_value(p, end, b, field, ahead);
	}
	return p;
}

bool
block_node(NodeBlock *b, int k, uint8_t *lp)
{
	const BlockNode node = b->nodes[k];
	const uint8_t *end = lp + node.bytes;
	uint32_t	elements = 4u + b->shapes[node.shape][0];
	uint8_t    *p = put_master(lp + LP_HDR_SIZE, end, b, &node);
	uint32_t	step = node.first - (uint32_t) k;
	BlockField *shared[BLOCK_FIELDS];
	uint32_t	nshared = b->shapes[node.shape][0];
	StreamId	id;

	for (uint32_t i = 0; i < nshared; i++)
		shared[i] = &b->fields[b->shapes[node.shape][i + 1]];
	if (b->next_node != k)
		(void) count_values(b, node.first);
	b->next_node = -1;
	if (p == NULL || !first_id(b, k, &id))
		return false;
	for (uint32_t entry = node.first, left = node.entries;; entry++, step++)
	{
		uint64_t	s = b->shape.bits == 0 ? b->shape.base : block_number(&b->shape, entry);
		uint32_t	count = 3 + nshared;

		p = put_int(p, s == node.shape ? NODE_SAME : 0);
		p = put_int(p, (int64_t) (id.ms - node.master.ms));
		p = put_int(p, (int64_t) (id.seq - node.master.seq));
		if (s == node.shape)
		{
			BlockField **field = shared;

			do
				p = put_value(p, end, b, *field, left);
			while (p != NULL && ++field < shared + nshared);
		}
		else
		{
			p = put_own_fields(p, end, b, b->shapes[s], left);
			count = 4 + 2u * b->shapes[s][0];
		}
		if (p == NULL)
			return false;
		p = put_int(p, count);
		elements += count + 1;
		if (--left == 0)
			break;
		if (!step_id(&id, block_number(&b->ms, step), block_number(&b->seq, step), 1))
			return false;
	}
	if (p + 1 != end || !is_last_id(b, k, id))
		return false;
	*p = LP_EOF;
	lp_set_header(lp, node.bytes, elements);
	b->next_node = k + 1;
	return true;
}

bool
block_validate(NodeBlock *b, uint8_t *lp)
{
	for (int f = 0; f < b->nfields; f++)
		if (block_has_dictionary(&b->fields[f]) && !block_dictionary(b, f))
			return false;
	for (int k = 0; k < b->nnodes; k++)
		if (!block_node(b, k, lp))
			return false;
	return true;
}
