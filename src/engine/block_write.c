/*
 * block_write.c
 *	  Making a block of nodes, and proving that it gives them back.
 *
 * One pass over the nodes sorts pointers to their values by field.  Then each field is written.
 */
#include <stdckdint.h>

#include "block_decimal.h"

#define COMPRESS_FROM	64		/* bytes of a dictionary */
#define SHAPE_SLOTS		1024

/* Each of the inner loops needs all registers. */
#define NOINLINE		__attribute__((noinline))

/* The numbers of each node, in the order of the format. */
enum
{
	BY_SHAPE, BY_ENTRIES, BY_BYTES,
	BY_MS, BY_SEQ, BY_ENTRIES_BETWEEN, BY_BYTES_BETWEEN,	/* from the node before */
	BY_FIRST_MS, BY_FIRST_SEQ, NUM_BY
};

/* How much has been collected.  It is taken back if a node does not suit. */
typedef struct Counts
{
	int			nodes;
	int			fields;
	int			shapes;
	uint32_t	entries;
	const uint8_t **next_value[BLOCK_FIELDS];	/* in Encoder.values */
} Counts;

/* The first and last eight bytes of an element, or all of it and 0.  The first tell its size. */
typedef struct Ends
{
	uint64_t	first;
	uint64_t	last;
} Ends;

typedef struct Distinct
{
	Ends		ends;
	const uint8_t *value;
} Distinct;

/* The start of the work area. */
typedef struct Encoder
{
	Counts		n;
	uint32_t	capacity;		/* in entries */
	const uint8_t *names[BLOCK_FIELDS];
	uint8_t		shapes[BLOCK_SHAPES][1 + BLOCK_FIELDS];
	uint8_t		shape_slots[SHAPE_SLOTS];	/* a hash table of shapes, each plus 1 */
	uint64_t	by_node[NUM_BY][BLOCK_NODES];
	LzTable		lz;
	NodeBlock	block;			/* for block_verify */

	/* These point into the rest. */
	const uint8_t **values;		/* `capacity` for each field */
	uint64_t   *ms;
	uint64_t   *seq;
	uint64_t   *shape;
	uint64_t   *numbers;		/* of one field */
	Distinct   *distinct;		/* its values */
	uint16_t   *slots;			/* a hash table of those, each plus 1 */
	uint8_t    *scales;
	uint8_t    *run;			/* its dictionary */
	uint8_t    *out;
} Encoder;

/* The nodes that are within the format's limits. */
typedef struct Extent
{
	int			nodes;
	uint32_t	entries;
	size_t		bytes;
} Extent;

static bool
follows(const BlockInput *last, const BlockInput *node)
{
	return node->before - last->before - node_live(last->lp) < BLOCK_GAP_MAX &&
		node->bytes_before - last->bytes_before - node_bytes(last->lp) < BLOCK_GAP_MAX &&
		sid_cmp(node_last(last->lp, last->master), node->master) < 0;
}

static Extent
measure(const BlockInput *nodes, int n)
{
	Extent		x = {0};

	for (; x.nodes < n && x.nodes < BLOCK_NODES; x.nodes++)
	{
		const uint8_t *lp = nodes[x.nodes].lp;

		if (node_bytes(lp) > BLOCK_NODE_BYTES - x.bytes ||
			node_live(lp) > BLOCK_ENTRIES - x.entries)
			break;
		x.entries += node_live(lp);
		x.bytes += node_bytes(lp);
	}
	return x;
}

/*
 * The sizes of the arrays after the Encoder.  A value of two bytes can become eight in the output.
 * block_verify needs offsets for those values too, and uses `run` and `values`.
 */
#define RUN_ROOM(x)	((x).bytes + BLOCK_SLACK)
#define VALUES_ROOM(x)	((size_t) (x).entries * BLOCK_FIELDS * sizeof(uint8_t *) + \
						 ((x).bytes + 7) / 8 * 8 + BLOCK_FIELDS * (LZ_SLACK + 8))
#define OUT_ROOM(x)		(5 * (x).bytes + 4096)
#define ENTRY_ROOM		(4 * sizeof(uint64_t) + sizeof(Distinct) + 4 * sizeof(uint16_t) + 1)

size_t
block_work_bytes(const BlockInput *nodes, int n)
{
	Extent		x = measure(nodes, n);

	return sizeof(Encoder) + VALUES_ROOM(x) + x.entries * ENTRY_ROOM + RUN_ROOM(x) + OUT_ROOM(x);
}

static Encoder *
begin(void *work, Extent x)
{
	Encoder    *e = work;

	e->n = (Counts) {0};
	e->capacity = x.entries;
	memset(e->shape_slots, 0, sizeof(e->shape_slots));
	memset(&e->lz, 0, sizeof(e->lz));
	e->values = (const uint8_t **) (e + 1);
	e->ms = (uint64_t *) ((uint8_t *) (e + 1) + VALUES_ROOM(x));
	e->seq = e->ms + x.entries;
	e->shape = e->seq + x.entries;
	e->numbers = e->shape + x.entries;
	e->distinct = (Distinct *) (e->numbers + x.entries);
	e->slots = (uint16_t *) (e->distinct + x.entries);
	e->scales = (uint8_t *) (e->slots + 4 * (size_t) x.entries);
	e->run = e->scales + x.entries;
	e->out = e->run + RUN_ROOM(x);
	return e;
}

/* --- collecting --- */

/* Is the element at b that at a, which has n bytes?  Both are followed by slack. */
static inline bool
same_element(const uint8_t *a, const uint8_t *b, size_t n)
{
	uint64_t	differ = get_u64(a) ^ get_u64(b);

	/* Equal starts mean equal sizes. */
	if (n <= 8)
		return differ << (64 - 8 * n) == 0;
	if (differ != 0)
		return false;
	return n <= 16 ? get_u64(a + n - 8) == get_u64(b + n - 8) : memcmp(a, b, n) == 0;
}

/* The number of a field, which is added if it is new; or -1.  The search begins at a guess. */
static inline int
field_of(Encoder *e, const uint8_t *name, size_t bytes, int guess)
{
	for (int f = guess; f < e->n.fields; f++)
		if (same_element(name, e->names[f], bytes))
			return f;
	for (int f = 0; f < guess; f++)
		if (same_element(name, e->names[f], bytes))
			return f;
	if (e->n.fields == BLOCK_FIELDS)
		return -1;
	e->names[e->n.fields] = name;
	e->n.next_value[e->n.fields] = e->values + (size_t) e->n.fields * e->capacity;
	return e->n.fields++;
}

static inline void
add_value(Encoder *e, int f, const uint8_t *value)
{
	*e->n.next_value[f]++ = value;
}

/* The shape of n names, or -1 if they do not suit.  If values follow them, those are collected. */
static int
shape_of(Encoder *e, const uint8_t *p, uint32_t n, bool with_values)
{
	uint8_t		shape[1 + BLOCK_FIELDS];
	uint64_t	seen = 0;
	uint32_t	hash = 0;
	uint32_t	slot;
	int			f = -1;

	if (n > BLOCK_FIELDS)
		return -1;
	shape[0] = (uint8_t) n;
	for (uint32_t i = 1; i <= n; i++)
	{
		size_t		bytes = lp_elem_bytes(p);

		f = field_of(e, p, bytes, f + 1);
		if (f < 0 || (seen >> f & 1) != 0)
			return -1;
		seen |= UINT64_C(1) << f;
		shape[i] = (uint8_t) f;
		hash = hash * 67 + (uint32_t) f + 1;
		p += bytes;
		if (with_values)
		{
			add_value(e, f, p);
			p = lp_next(p);
		}
	}
	for (slot = hash % SHAPE_SLOTS; e->shape_slots[slot] != 0; slot = (slot + 1) % SHAPE_SLOTS)
		if (memcmp(e->shapes[e->shape_slots[slot] - 1], shape, 1 + n) == 0)
			return e->shape_slots[slot] - 1;
	if (e->n.shapes == BLOCK_SHAPES)
		return -1;
	memcpy(e->shapes[e->n.shapes], shape, 1 + n);
	e->shape_slots[slot] = (uint8_t) ++e->n.shapes;
	return e->n.shapes - 1;
}

/* The step from one id to another, which is at least `least` above it. */
static inline void
note_step(uint64_t *ms, uint64_t *seq, StreamId from, StreamId to, uint64_t least)
{
	*ms = to.ms - from.ms;
	*seq = to.ms == from.ms ? to.seq - from.seq - least : to.seq;
}

static NOINLINE bool
add_entries(Encoder *e, const NodeIter *it, int master)
{
	const uint8_t *shape = e->shapes[master];
	const uint8_t *last_field = shape + shape[0];
	int			k = e->n.nodes;
	StreamId	last = it->master;

	for (const uint8_t *p = it->begin; !lp_at_end(p); p = lp_next(p))
	{
		bool		first = p == it->begin;
		bool		same = (lp_take_int(&p) & NODE_SAME) != 0;
		uint32_t	step = e->n.entries - (uint32_t) k - 1;
		int			s = master;
		StreamId	id;

		id.ms = it->master.ms + (uint64_t) lp_take_int(&p);
		id.seq = it->master.seq + (uint64_t) lp_take_int(&p);
		if (first)
			note_step(&e->by_node[BY_FIRST_MS][k], &e->by_node[BY_FIRST_SEQ][k], last, id, 0);
		else
			note_step(&e->ms[step], &e->seq[step], last, id, 1);
		last = id;
		if (same)
			for (const uint8_t *f = shape + 1; f <= last_field; f++, p = lp_next(p))
				add_value(e, *f, p);
		else
		{
			uint32_t	n = (uint32_t) lp_take_int(&p);

			s = shape_of(e, p, n, true);
			if (s < 0 || s == master)
				return false;
			p = lp_next(*(e->n.next_value[e->shapes[s][n]] - 1));
		}
		e->shape[e->n.entries++] = (uint64_t) s;
	}
	return true;
}

static bool
add_node(Encoder *e, const BlockInput *node)
{
	int			k = e->n.nodes;
	NodeIter	it;
	int			master;

	if (node_dead(node->lp) > 0 || (k > 0 && !follows(node - 1, node)))
		return false;
	node_iter(&it, node->lp, node->master, false, false);
	master = shape_of(e, it.names, it.nfields, false);
	if (master < 0 || !add_entries(e, &it, master))
		return false;
	e->by_node[BY_SHAPE][k] = (uint64_t) master;
	e->by_node[BY_ENTRIES][k] = node_live(node->lp);
	e->by_node[BY_BYTES][k] = node_bytes(node->lp);
	if (k > 0)
	{
		note_step(&e->by_node[BY_MS][k - 1], &e->by_node[BY_SEQ][k - 1], node[-1].master,
				  node->master, 1);
		e->by_node[BY_ENTRIES_BETWEEN][k - 1] =
			node->before - node[-1].before - e->by_node[BY_ENTRIES][k - 1];
		e->by_node[BY_BYTES_BETWEEN][k - 1] =
			node->bytes_before - node[-1].bytes_before - e->by_node[BY_BYTES][k - 1];
	}
	e->n.nodes++;
	return true;
}

/* --- writing --- */

static uint8_t *
put_varint(uint8_t *p, uint64_t v)
{
	for (; v >= 128; v >>= 7)
		*p++ = (uint8_t) (v | 128);
	*p++ = (uint8_t) v;
	return p;
}

/* All values are from `base` to base + range. */
static uint8_t *
put_range(uint8_t *p, const uint64_t *v, uint32_t n, uint64_t base, uint64_t range)
{
	uint32_t	bits = range == 0 ? 0 : 64 - (uint32_t) __builtin_clzll(range);
	uint64_t	word = 0;
	uint32_t	filled = 0;

	bits = bits > 56 ? 64 : bits;
	*p = (uint8_t) bits;
	p = put_varint(p + 1, base);
	for (const uint64_t *end = v + (bits > 0 ? n : 0); v < end; v++)
	{
		word |= (*v - base) << filled;
		filled += bits;
		if (filled < 64)
			continue;
		p = put_u64(p, word);
		filled -= 64;
		word = filled > 0 ? (*v - base) >> (bits - filled) : 0;
	}
	put_u64(p, word);
	return p + (filled + 7) / 8;
}

static uint8_t *
put_numbers(uint8_t *p, const uint64_t *v, uint32_t n)
{
	int64_t		lo = n > 0 ? (int64_t) v[0] : 0;
	int64_t		hi = lo;

	for (uint32_t i = 1; i < n; i++)
	{
		lo = (int64_t) v[i] < lo ? (int64_t) v[i] : lo;
		hi = (int64_t) v[i] > hi ? (int64_t) v[i] : hi;
	}
	return put_range(p, v, n, (uint64_t) lo, (uint64_t) hi - (uint64_t) lo);
}

/* Returns NULL unless the text of each value follows from a number. */
static NOINLINE uint8_t *
put_decimals(uint8_t *p, Encoder *e, const uint8_t **values, uint32_t n)
{
	int64_t    *digits = (int64_t *) e->numbers;
	uint8_t    *scales = e->scales;
	bool		fixed = true;
	bool		trimmed = true;
	int			most = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		int			scale = 0;

		if (*values[i] < 0x80)
			digits[i] = *values[i];
		else if (!block_parse_decimal(values[i], &digits[i], &scale))
			return NULL;
		scales[i] = (uint8_t) scale;
		if (scale > 0)
			trimmed &= values[i][lp_short_len(values[i])] != '0';
		if (scale != most)
		{
			fixed &= i == 0;
			most = scale > most ? scale : most;
		}
	}
	if (!fixed && !trimmed)
		return NULL;
	for (uint32_t i = 0; !fixed && i < n; i++)
		for (int scale = scales[i]; scale < most; scale++)
			if (ckd_mul(&digits[i], digits[i], 10))
				return NULL;
	*p++ = fixed ? BLOCK_FIXED : BLOCK_TRIMMED;
	*p++ = (uint8_t) most;
	return put_numbers(p, e->numbers, n);
}

static inline Ends
ends_of(const uint8_t *p, size_t n)
{
	if (n <= 8)
		return (Ends) {get_u64(p) << (64 - 8 * n), 0};
	return (Ends) {get_u64(p), get_u64(p + n - 8)};
}

static inline uint64_t
element_hash(const uint8_t *p, size_t n, Ends ends)
{
	const uint64_t odd = UINT64_C(0x9E3779B97F4A7C15);
	uint64_t	h = ends.first * odd;

	for (size_t at = 8; at + 8 < n; at += 8)
		h = (h ^ h >> 32 ^ get_u64(p + at)) * odd;
	return (h ^ h >> 32 ^ ends.last) * odd;
}

/* Compares the bytes between their Ends.  A call of memcmp would cost the loop its registers. */
static inline bool
same_middle(const uint8_t *a, const uint8_t *b, size_t n)
{
	for (size_t at = 8; at + 8 < n; at += 8)
		if (get_u64(a + at) != get_u64(b + at))
			return false;
	return true;
}

/* Sets the codes, and lists the distinct values.  Returns how many there are. */
static NOINLINE uint32_t
find_distinct(Encoder *e, const uint8_t **values, uint32_t n)
{
	int			shift = __builtin_clzll(2 * (uint64_t) n - 1);
	size_t		mask = UINT64_MAX >> shift;
	uint16_t   *slots = memset(e->slots, 0, (mask + 1) * sizeof(uint16_t));
	Distinct   *known = e->distinct;
	uint64_t   *codes = e->numbers;
	uint32_t	count = 0;

	for (size_t i = 0; i < n; i++)
	{
		const uint8_t *value = values[i];
		size_t		bytes = lp_bytes_by_first[*value];
		Ends		ends;
		size_t		at;
		size_t		k;

		if (__builtin_expect(bytes == 0, 0))
			bytes = lp_elem_bytes_long(value);
		ends = ends_of(value, bytes);
		at = element_hash(value, bytes, ends) >> shift;
		while ((k = slots[at]) != 0 &&
			   (known[k - 1].ends.first != ends.first || known[k - 1].ends.last != ends.last ||
				(bytes > 16 && !same_middle(known[k - 1].value, value, bytes))))
			at = (at + 1) & mask;
		if (k == 0)
		{
			known[count] = (Distinct) {ends, value};
			k = slots[at] = (uint16_t) ++count;
		}
		codes[i] = k - 1;
	}
	return count;
}

/* Lists the field's value if it has only one, as the marker mostly does.  That needs no codes. */
static bool
is_constant(Encoder *e, const uint8_t **values, uint32_t n)
{
	size_t		bytes = lp_elem_bytes(values[0]);

	for (uint32_t i = 1; i < n; i++)
		if (!same_element(values[0], values[i], bytes))
			return false;
	e->distinct->value = values[0];
	return true;
}

/* Copies the listed values to e->run, and returns its size. */
static size_t
join_distinct(Encoder *e, uint32_t n)
{
	uint8_t    *run = e->run;

	for (const Distinct *known = e->distinct, *end = known + n; known < end; known++)
	{
		size_t		bytes = lp_elem_bytes(known->value);

		if (bytes <= 32)
			memcpy(run, known->value, 32);
		else
			memcpy(run, known->value, bytes);
		run += bytes;
	}
	return (size_t) (run - e->run);
}

static uint8_t *
put_dictionary(uint8_t *p, Encoder *e, const uint8_t **values, uint32_t n)
{
	uint32_t	distinct = is_constant(e, values, n) ? 1 : find_distinct(e, values, n);
	size_t		size = join_distinct(e, distinct);
	const uint8_t *bytes = e->run;
	size_t		stored = size;

	*p++ = distinct < n ? BLOCK_CODED : BLOCK_LISTED;
	if (distinct < n)
		p = put_varint(p, distinct);
	p = put_varint(p, size);
	if (size >= COMPRESS_FROM)
	{
		/* It is packed behind the longest varint that can precede it. */
		size_t		packed = lz_pack(e->run, size, p + 3, &e->lz);

		if (packed < size - size / 8)
		{
			bytes = p + 3;
			stored = packed;
		}
	}
	p = put_varint(p, stored);
	p = (uint8_t *) memmove(p, bytes, stored) + stored;
	return distinct < n ? put_range(p, e->numbers, n, 0, distinct - 1) : p;
}

static uint8_t *
put_block(uint8_t *p, Encoder *e)
{
	uint32_t	nodes = (uint32_t) e->n.nodes;

	p = put_num(p, BLOCK_MAGIC, 4);
	*p++ = (uint8_t) nodes;
	*p++ = (uint8_t) e->n.fields;
	*p++ = (uint8_t) e->n.shapes;
	for (int f = 0; f < e->n.fields; f++)
		p = (uint8_t *) memcpy(p, e->names[f], lp_elem_bytes(e->names[f])) +
			lp_elem_bytes(e->names[f]);
	for (int s = 0; s < e->n.shapes; s++)
		p = (uint8_t *) memcpy(p, e->shapes[s], 1u + e->shapes[s][0]) + 1 + e->shapes[s][0];
	for (int by = 0; by < NUM_BY; by++)
		p = put_numbers(p, e->by_node[by], by >= BY_MS && by < BY_FIRST_MS ? nodes - 1 : nodes);
	p = put_numbers(p, e->ms, e->n.entries - nodes);
	p = put_numbers(p, e->seq, e->n.entries - nodes);
	p = put_numbers(p, e->shape, e->n.entries);
	for (int f = 0; f < e->n.fields; f++)
	{
		const uint8_t **values = e->values + (size_t) f * e->capacity;
		uint32_t	n = (uint32_t) (e->n.next_value[f] - values);
		uint8_t    *end = put_decimals(p, e, values, n);

		p = end != NULL ? end : put_dictionary(p, e, values, n);
	}
	return put_num(p, 0, BLOCK_PADDING);
}

BlockOutput
block_encode(const BlockInput *nodes, int n, void *work)
{
	Extent		x = measure(nodes, n);
	Encoder    *e = begin(work, x);

	while (e->n.nodes < x.nodes)
	{
		Counts		before = e->n;

		if (!add_node(e, &nodes[e->n.nodes]))
		{
			e->n = before;
			break;
		}
	}
	if (e->n.nodes == 0)
		return (BlockOutput) {0};
	return (BlockOutput) {e->n.nodes, e->out, (size_t) (put_block(e->out, e) - e->out)};
}

bool
block_verify(const BlockOutput *out, const BlockInput *nodes, void *work)
{
	Encoder    *e = work;
	NodeBlock  *b = &e->block;

	if (!block_open(b, out->bytes, out->size, nodes->master) || b->nnodes != out->nnodes ||
		b->room_bytes > (size_t) ((uint8_t *) e->ms - (uint8_t *) e->values))
		return false;
	b->room = (uint8_t *) e->values;
	for (int f = 0; f < b->nfields; f++)
		if (block_has_dictionary(&b->fields[f]) && !block_dictionary(b, f))
			return false;
	for (int k = 0; k < b->nnodes; k++)
	{
		const BlockNode *node = &b->nodes[k];

		if (sid_cmp(node->master, nodes[k].master) != 0 || node->bytes != node_bytes(nodes[k].lp) ||
			node->before != nodes[k].before - nodes->before ||
			node->bytes_before != nodes[k].bytes_before - nodes->bytes_before ||
			!block_node(b, k, e->run) || memcmp(e->run, nodes[k].lp, node->bytes) != 0)
			return false;
	}
	return true;
}
