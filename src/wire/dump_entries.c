/*
 * dump_entries.c
 *	  Reading the entries of a payload.
 *
 * Redis' nodes have the layout of engine/node.h, but may be of any size, with counts in any
 * encoding and deltas that wrap around.  So they are decoded element by element.
 */
#include "engine/bytes.h"
#include "engine/node.h"
#include "wire/dump.h"

#define LP_STRING_32		0xF0	/* then the length in four bytes */
#define LP_STRING_32_HEAD	5

static const char *const bad_node = "A node of entries is malformed.";

/* Grows by little, because the caller takes a size above its limit for data that cannot fit. */
uint8_t *
dump_reserve(DumpBuffer *b, size_t more, DumpRealloc alloc)
{
	if (more > b->cap - b->len)
	{
		size_t		cap = b->len + (more > b->len / 8 ? more : b->len / 8);

		b->data = alloc(b->data, cap);
		b->cap = cap;
	}
	return b->data + b->len;
}

size_t
dump_padded_size(const uint8_t *p, const uint8_t *end)
{
	uint64_t	size;

	if (end - p < LP_STRING_32_HEAD || *p != LP_STRING_32)
		return 0;
	size = LP_STRING_32_HEAD + get_num(p + 1, 4);
	return size == (1 << 14) - 1 || size == (1 << 21) - 1 || size == (1 << 28) - 1 ? size : 0;
}

/* Step over an element and return it; NULL after an error. */
static const uint8_t *
next_element(DumpReader *r, DumpCursor *c)
{
	const uint8_t *p = c->p;
	size_t		left = (size_t) (c->end - p);
	size_t		padded = dump_padded_size(p, c->end);
	size_t		bytes = 0;

	if (padded > 0 && padded < left && p[padded] == 0)
		bytes = lp_elem_bytes(p) + 1;
	else if (left > 0)
		bytes = lp_check_elem(p, c->end, false);
	if (!dump_check(r, bytes > 0 && bytes <= left, bad_node))
		return NULL;
	c->p += bytes;
	return p;
}

static int64_t
next_integer(DumpReader *r)
{
	const uint8_t *p = next_element(r, &r->node);
	int64_t		value = 0;

	return dump_check(r, p != NULL && lp_is_int(p, &value), bad_node) ? value : 0;
}

/* Begin the next node, and read its master entry. */
static void
open_node(DumpReader *r)
{
	DumpString	key = dump_get_string(r, &r->unpacked);
	DumpString	node;
	const uint8_t *lp;

	r->nodes_left--;
	if (!dump_check(r, key.len == sizeof(StreamId), bad_node))
		return;
	r->master = sid_from_key((const uint8_t *) key.bytes);
	node = dump_get_string(r, &r->unpacked);
	lp = (const uint8_t *) node.bytes;
	if (!dump_check(r, lp_check_frame(lp, node.len), bad_node))
		return;
	r->node = (DumpCursor) {lp_first(lp), lp + node.len - 1};
	r->live = next_integer(r);
	r->dead = next_integer(r);
	r->nnames = next_integer(r);
	r->names = r->node;
	for (int64_t i = 0; i < r->nnames && r->error == NULL; i++)
		(void) next_element(r, &r->node);
	dump_check(r, next_integer(r) == 0 && r->nnames >= 0 && r->live >= 0 && r->dead >= 0, bad_node);
}

/* Append the next element to r->fields, in canonical form. */
static void
copy_element(DumpReader *r, DumpCursor *from)
{
	const uint8_t *p = next_element(r, from);
	LpValue		value;
	size_t		size;

	if (p == NULL)
		return;
	lp_get(p, &value);
	size = lp_str_size(value.str, value.len);
	if (dump_check(r, r->fields.len + size < LP_BYTES_MAX - NODE_ONE_GROWTH,
				   "An entry is larger than 1 GB."))
		r->fields.len += lp_str_write(dump_reserve(&r->fields, size + 1, r->alloc),
									  value.str, value.len);
}

static void
copy_fields(DumpReader *r, bool same_names, int64_t nfields)
{
	DumpCursor	names = r->names;

	r->fields.len = 0;
	(void) dump_reserve(&r->fields, LP_EMPTY_SIZE, r->alloc);
	r->fields.len = LP_HDR_SIZE;
	for (int64_t i = 0; i < nfields && r->error == NULL; i++)
	{
		copy_element(r, same_names ? &names : &r->node);
		copy_element(r, &r->node);
	}
	r->fields.data[r->fields.len++] = LP_EOF;
	lp_set_header(r->fields.data, r->fields.len, (uint32_t) (2 * nfields));
}

/* False: it is a deleted one. */
static bool
read_entry(DumpReader *r, StreamId *id)
{
	int64_t		flags = next_integer(r);
	bool		same_names = (flags & NODE_SAME) != 0;
	bool		live = (flags & NODE_DELETED) == 0;
	int64_t		nfields;
	int64_t		elements;

	id->ms = r->master.ms + (uint64_t) next_integer(r);
	id->seq = r->master.seq + (uint64_t) next_integer(r);
	nfields = same_names ? r->nnames : next_integer(r);
	if (!dump_check(r, nfields > 0 && nfields <= r->node.end - r->node.p, bad_node))
		return false;
	elements = same_names ? nfields : 2 * nfields;
	if (live)
		copy_fields(r, same_names, nfields);
	for (int64_t i = 0; !live && i < elements && r->error == NULL; i++)
		(void) next_element(r, &r->node);
	dump_check(r, next_integer(r) == elements + (same_names ? 3 : 4), bad_node);
	dump_check(r, (live ? r->live-- : r->dead--) > 0, bad_node);
	return live;
}

bool
dump_next(DumpReader *r, StreamId *id, const uint8_t **fields)
{
	*fields = NULL;
	if (r->error != NULL)
		return false;
	if (r->node.p == r->node.end)
	{
		if (!dump_check(r, r->live == 0 && r->dead == 0, bad_node))
			return false;
		if (r->nodes_left == 0)
		{
			dump_check(r, r->entries_left == 0, "It has fewer entries than its length.");
			return false;
		}
		open_node(r);
	}
	else if (read_entry(r, id) &&
			 dump_check(r, sid_cmp(*id, r->previous) > 0, "The ids of its entries do not rise.") &&
			 dump_check(r, sid_cmp(*id, r->info.last_id) <= 0, "An entry is above the last id.") &&
			 dump_check(r, r->entries_left-- > 0, "It has more entries than its length."))
	{
		r->previous = *id;
		*fields = r->fields.data;
	}
	return r->error == NULL;
}
