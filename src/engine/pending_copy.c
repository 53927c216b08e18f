/*
 * pending_copy.c
 *	  A group's pending records for a checkpoint: copied under the stream's lock, encoded after it.
 *
 * Records are encoded as differences to the record before, in numbers of 7 bits a byte.
 */
#include "pending_copy.h"

#include "group_int.h"
#include "pending_int.h"

#define RECORD_BYTES_MAX	50

/*
 * Times are stored relative to the oldest.  Among many records that is rounded down, so that their
 * bytes do not all change when the oldest one does, and a checkpoint need not write them again.
 */
#define ROUND_FROM	4096		/* records */
#define ROUND_MS	(UINT64_C(1) << 20)

/* Only the used part of the block is copied. */
typedef struct BlockCopy
{
	uint8_t		gone[(BLOCK_RECORDS + 7) / 8];	/* a bit for each record */
	Block		block;
} BlockCopy;

#define COPY_HEAD	(offsetof(BlockCopy, block) + BLOCK_HEAD)

static size_t
records_size(const Block *b)
{
	return b->n * (b->wide ? sizeof(Wide) : sizeof(Narrow));
}

/* Of checkpointed entries only tombstones tell, so that a load changes nothing. */
static bool
is_gone(AliveWalk *w, StreamId id)
{
	const Shelf *f = &w->s->shelf;
	Mark		m;

	if (sid_cmp(id, shelf_upto(f)) > 0)
		return !is_alive(w, id);
	return sid_cmp(id, f->trimmed) < 0 || shelf_mark_around(w->a, f, id, &m);
}

static bool
may_have_gone(AliveWalk *w, const Block *b)
{
	const Shelf *f = &w->s->shelf;
	StreamId	first = block_id(b, 0);
	StreamId	last = block_id(b, b->n - 1u);
	Mark		m;

	return sid_cmp(last, shelf_upto(f)) > 0 || is_gone(w, first) ||
		shelf_mark_from(w->a, f, first, last, &m);
}

size_t
pending_copy(const Arena *a, const Stream *s, const Pending *p, uint8_t *out, size_t cap)
{
	AliveWalk	live = {.a = a, .s = s};
	size_t		size = 0;

	for (EngHandle h = p->first; h != 0; h = block_at(a, h)->next)
	{
		const Block *b = block_at(a, h);
		size_t		at = size;
		unsigned	suspects;

		size += COPY_HEAD + records_size(b);
		if (size > cap)
			continue;
		memset(out + at, 0, offsetof(BlockCopy, block));
		memcpy(out + at + offsetof(BlockCopy, block), b, BLOCK_HEAD + records_size(b));
		suspects = may_have_gone(&live, b) ? b->n : 0;
		for (unsigned i = 0; i < suspects; i++)
			out[at + i / 8] |= (uint8_t) (is_gone(&live, block_id(b, i)) << i % 8);
	}
	return size;
}

/* The copy is not aligned. */
static const uint8_t *
next_block(const uint8_t *p, BlockCopy *c)
{
	memcpy(c, p, COPY_HEAD);
	memcpy(&c->block.u, p + COPY_HEAD, records_size(&c->block));
	return p + COPY_HEAD + records_size(&c->block);
}

static uint8_t *
put_varint(uint8_t *p, uint64_t v)
{
	while (v >= 128)
	{
		*p++ = (uint8_t) (v | 128);
		v >>= 7;
	}
	*p++ = (uint8_t) v;
	return p;
}

/* The number of records, and their oldest time. */
static uint64_t
summarize(const uint8_t *copy, size_t size, uint64_t *oldest)
{
	uint64_t	n = 0;
	BlockCopy	c;
	PendingRecord r;

	*oldest = UINT64_MAX;
	for (const uint8_t *p = copy; p < copy + size; n += c.block.n)
	{
		p = next_block(p, &c);
		for (unsigned i = 0; i < c.block.n; i++)
		{
			block_get(&c.block, i, &r);
			if (r.time < *oldest)
				*oldest = r.time;
		}
	}
	return n;
}

size_t
pending_encode(const uint8_t *copy, size_t size, uint8_t *out, size_t cap)
{
	uint64_t	oldest;
	uint64_t	n = summarize(copy, size, &oldest);
	size_t		used = 16;
	uint64_t	before = 0;

	if (n >= ROUND_FROM)
		oldest -= oldest % ROUND_MS;
	if (used <= cap)
		put_num(put_num(out, n, 8), oldest, 8);
	for (const uint8_t *p = copy; p < copy + size;)
	{
		uint8_t		bytes[BLOCK_RECORDS * RECORD_BYTES_MAX];
		uint8_t    *to = bytes;
		BlockCopy	c;

		p = next_block(p, &c);
		for (unsigned i = 0; i < c.block.n; i++)
		{
			PendingRecord r;

			block_get(&c.block, i, &r);
			to = put_varint(to, r.id.ms - before);
			to = put_varint(to, r.id.seq);
			to = put_varint(to, r.snoozed ? PENDING_SNOOZED : r.consumer);
			to = put_varint(to, r.time - oldest);
			to = put_varint(to, r.count << 1 | (c.gone[i / 8] >> i % 8 & 1));
			before = r.id.ms;
		}
		if (used + (size_t) (to - bytes) <= cap)
			memcpy(out + used, bytes, (size_t) (to - bytes));
		used += (size_t) (to - bytes);
	}
	return used;
}
