/*
 * key_line.c
 *	  The ids of the undelivered entries of one key.
 *
 * An item in a block is a sequence of varints that depends on no other item, so that any can be
 * removed.  The tenant follows only if `foreign` is 1:
 *
 *		2 * (id.ms - base_ms) + foreign, id.seq, id.ms - after.ms, id.seq XOR after.seq, tenant
 *
 * A cursor is LINE_START, PAST_HEAD, or 256 times a block's handle plus an offset in its data.
 */
#include "key_line.h"

#include <string.h>

#define PAST_HEAD		((LineCursor) 1)
#define FIRST_BLOCK		64
#define LATER_BLOCK		128
#define ITEM_BYTES_MAX	50
#define BYTES_PER_ITEM	6		/* roughly, with the block's header */

typedef struct LineBlock
{
	EngHandle	next;
	EngHandle	prev;
	uint64_t	base_ms;
	uint8_t		size;			/* of the whole block */
	uint8_t		used;			/* of data; never 0 */
	uint8_t		data[];
} LineBlock;

static_assert(offsetof(LineBlock, data) + ITEM_BYTES_MAX <= LATER_BLOCK, "any item fits a block");

static LineBlock *
block_at(const Arena *a, EngHandle h)
{
	return arena_ptr(a, h);
}

static EngHandle
last_block(const Arena *a, const KeyLine *l)
{
	return l->first != 0 ? block_at(a, l->first)->prev : 0;
}

static LineCursor
cursor_at(EngHandle block, uint32_t offset)
{
	return block * 256 + offset;
}

/* --- items --- */

static uint32_t
encode_item(const KeyLine *l, const LineItem *item, uint64_t base_ms, uint8_t *out)
{
	bool		foreign = item->tenant != l->home;
	const uint64_t parts[] = {
		2 * (item->id.ms - base_ms) + foreign, item->id.seq,
		item->id.ms - item->after.ms, item->id.seq ^ item->after.seq, item->tenant
	};
	uint32_t	len = 0;

	for (int i = 0; i < 4 + foreign; i++)
	{
		uint64_t	v = parts[i];

		for (; v >= 0x80; v >>= 7)
			out[len++] = (uint8_t) (v | 0x80);
		out[len++] = (uint8_t) v;
	}
	return len;
}

static inline uint64_t
read_varint(const LineBlock *b, uint32_t *offset)
{
	uint64_t	v = 0;

	for (int shift = 0;; shift += 7)
	{
		v |= (uint64_t) (b->data[*offset] & 0x7f) << shift;
		if (b->data[(*offset)++] < 0x80)
			return v;
	}
}

/* Returns the offset of the next item. */
static uint32_t
decode_item(const KeyLine *l, const LineBlock *b, uint32_t offset, LineItem *item)
{
	uint64_t	first = read_varint(b, &offset);

	item->id.ms = b->base_ms + first / 2;
	item->id.seq = read_varint(b, &offset);
	item->after.ms = item->id.ms - read_varint(b, &offset);
	item->after.seq = item->id.seq ^ read_varint(b, &offset);
	item->tenant = first % 2 != 0 ? read_varint(b, &offset) : l->home;
	return offset;
}

/* --- reading --- */

bool
line_peek(const Arena *a, const KeyLine *l, LineCursor *at, LineItem *item)
{
	EngHandle	h = *at / 256;

	if (*at == LINE_START)
	{
		*item = l->head;
		return l->nitems > 0;
	}
	if (h == 0 || *at % 256 == block_at(a, h)->used)
	{
		if (h == last_block(a, l))
			return false;
		h = h == 0 ? l->first : block_at(a, h)->next;
		*at = cursor_at(h, 0);
	}
	(void) decode_item(l, block_at(a, h), *at % 256, item);
	return true;
}

void
line_skip(const Arena *a, const KeyLine *l, LineCursor *at)
{
	EngHandle	h = *at / 256;
	LineItem	item;

	*at = h == 0 ? PAST_HEAD : cursor_at(h, decode_item(l, block_at(a, h), *at % 256, &item));
}

LineItem
line_middle(const Arena *a, const KeyLine *l)
{
	EngHandle	h = l->first;
	LineItem	item = l->head;

	if (h == 0)
		return item;
	for (EngHandle back = last_block(a, l); h != back && block_at(a, h)->next != back;
		 back = block_at(a, back)->prev)
		h = block_at(a, h)->next;
	(void) decode_item(l, block_at(a, h), 0, &item);
	return item;
}

/* --- removing --- */

static void
free_block(Arena *a, KeyLine *l, EngHandle h, int64_t *bytes)
{
	const LineBlock *b = block_at(a, h);

	block_at(a, b->prev)->next = b->next;
	block_at(a, b->next)->prev = b->prev;
	if (l->first == h)
		l->first = b->next != h ? b->next : 0;
	*bytes -= b->size;
	arena_free(a, h);
}

/* Take the item at the cursor out of its block. */
static void
take_item(Arena *a, KeyLine *l, LineCursor *at, LineItem *item, int64_t *bytes)
{
	EngHandle	h = *at / 256;
	LineBlock  *b = block_at(a, h);
	uint32_t	offset = *at % 256;
	uint32_t	end = decode_item(l, b, offset, item);

	memmove(b->data + offset, b->data + end, b->used - end);
	b->used -= (uint8_t) (end - offset);
	if (b->used > 0)
		return;
	*at = h == l->first ? PAST_HEAD : cursor_at(b->prev, block_at(a, b->prev)->used);
	free_block(a, l, h, bytes);
}

void
line_remove(Arena *a, KeyLine *l, LineCursor *at, int64_t *bytes)
{
	LineCursor	second = cursor_at(l->first, 0);
	LineItem	item;

	l->nitems--;
	if (*at != LINE_START)
		take_item(a, l, at, &item, bytes);
	else if (l->first != 0)
		take_item(a, l, &second, &l->head, bytes);
	else if (l->partial)
		line_resume(l, l->resume, false);
}

void
line_cut(Arena *a, KeyLine *l, StreamId from, int64_t *bytes)
{
	l->partial = false;
	while (l->first != 0)
	{
		LineBlock  *b = block_at(a, last_block(a, l));
		uint32_t	keep = 0;

		for (uint32_t end = 0; end < b->used;)
		{
			LineItem	item;

			end = decode_item(l, b, end, &item);
			if (sid_cmp(item.id, from) >= 0)
				l->nitems--;
			else
				keep = end;
		}
		b->used = (uint8_t) keep;
		if (keep > 0)
			return;
		free_block(a, l, last_block(a, l), bytes);
	}
	if (sid_cmp(l->head.id, from) >= 0)
		l->nitems = 0;
}

/* --- adding --- */

void
line_resume(KeyLine *l, StreamId upto, bool complete)
{
	if (!l->partial || sid_cmp(upto, l->resume) > 0)
		l->resume = upto;
	l->partial = !complete;
	if (l->nitems > 0)
		return;
	l->head.id = l->resume;
	(void) sid_next(&l->head.id);
}

/* NULL: out of memory. */
static LineBlock *
add_block(Arena *a, KeyLine *l, uint32_t len, const LineBudget *budget)
{
	bool		is_first = l->first == 0;
	uint8_t		size = is_first && offsetof(LineBlock, data) + len <= FIRST_BLOCK
		? FIRST_BLOCK : LATER_BLOCK;
	int64_t		bytes = *budget->bytes + size;
	int64_t		limit = is_first ? budget->hard_limit
		: budget->soft_limit - (int64_t) l->nitems * BYTES_PER_ITEM;
	EngHandle	h = bytes <= limit
		? arena_alloc(a, size, arena_holding(ARENA_SPARE, (uint64_t) bytes)) : 0;
	LineBlock  *b;

	if (h == 0)
		return NULL;
	b = block_at(a, h);
	b->next = is_first ? h : l->first;
	b->prev = is_first ? h : last_block(a, l);
	b->size = size;
	b->used = 0;
	block_at(a, b->prev)->next = block_at(a, b->next)->prev = h;
	l->first = b->next;
	*budget->bytes = bytes;
	return b;
}

/* False: out of memory. */
static bool
store_item(Arena *a, KeyLine *l, const LineItem *item, const LineBudget *budget)
{
	LineBlock  *b = l->first != 0 ? block_at(a, last_block(a, l)) : NULL;
	bool		near = b != NULL && item->id.ms - b->base_ms <= UINT64_MAX / 2;
	uint8_t		bytes[ITEM_BYTES_MAX];
	uint32_t	len = near ? encode_item(l, item, b->base_ms, bytes) : 0;

	if (!near || offsetof(LineBlock, data) + b->used + len > b->size)
	{
		len = encode_item(l, item, item->id.ms, bytes);
		if ((b = add_block(a, l, len, budget)) == NULL)
			return false;
		b->base_ms = item->id.ms;
	}
	memcpy(b->data + b->used, bytes, len);
	b->used += (uint8_t) len;
	return true;
}

bool
line_append(Arena *a, KeyLine *l, const LineItem *item, const LineBudget *budget)
{
	if (l->nitems == 0)
	{
		l->head = *item;
		l->home = item->tenant;
	}
	else if (!store_item(a, l, item, budget))
	{
		line_resume(l, item->after, false);
		return false;
	}
	l->nitems++;
	l->resume = item->id;
	return true;
}
