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

static size_t
records_size(const Block *b)
{
	return b->n * (b->wide ? sizeof(Wide) : sizeof(Narrow));
}

/* Only the used part of each block is copied. */
size_t
pending_copy(const Arena *a, const Pending *p, uint8_t *out, size_t cap)
{
	size_t		size = 0;

	for (EngHandle h = p->first; h != 0; h = block_at(a, h)->next)
	{
		const Block *b = block_at(a, h);
		size_t		at = size;

		size += BLOCK_HEAD + records_size(b);
		if (size <= cap)
			memcpy(out + at, b, size - at);
	}
	return size;
}

size_t
pending_copy_estimate(const Pending *p)
{
	return p->blocks.nkeys * BLOCK_HEAD + p->n * sizeof(Narrow);
}

/* The copy is not aligned. */
static const uint8_t *
next_block(const uint8_t *p, Block *b)
{
	memcpy(b, p, BLOCK_HEAD);
	memcpy(&b->u, p + BLOCK_HEAD, records_size(b));
	return p + BLOCK_HEAD + records_size(b);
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
	Block		b;
	PendingRecord r;

	*oldest = UINT64_MAX;
	for (const uint8_t *p = copy; p < copy + size; n += b.n)
	{
		p = next_block(p, &b);
		for (unsigned i = 0; i < b.n; i++)
		{
			block_get(&b, i, &r);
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
		Block		b;

		p = next_block(p, &b);
		for (unsigned i = 0; i < b.n; i++)
		{
			PendingRecord r;

			block_get(&b, i, &r);
			to = put_varint(to, r.id.ms - before);
			to = put_varint(to, r.id.seq);
			to = put_varint(to, r.snoozed ? PENDING_SNOOZED : r.consumer);
			to = put_varint(to, r.time - oldest);
			to = put_varint(to, r.count << 1 | r.deleted);
			before = r.id.ms;
		}
		if (used + (size_t) (to - bytes) <= cap)
			memcpy(out + used, bytes, (size_t) (to - bytes));
		used += (size_t) (to - bytes);
	}
	return used;
}
