/*
 * lz.c
 *	  Compression of a block's dictionaries, in the published block format of LZ4.
 *
 *	 sequence = LLLLMMMM | [more L] | L literal bytes | distance u16 | [more M]
 *
 * M + 4 bytes are copied from `distance` back.  If L or M is 15, the following bytes are added to
 * it, up to the first that is not 255.  The last sequence ends after its literals.
 */
#include "lz.h"

#include "bytes.h"

#define MATCH_MIN		4
#define NIBBLE_MAX		15
#define LAST_LITERALS	5		/* the format wants this many at the end, */
#define LAST_MATCH		12		/* and no match to begin closer to it */
#define MISSES_A_STEP	16		/* after this many, the search takes longer steps */

/* Copies at least 16 bytes, and up to 15 too many. */
static inline void
copy_roughly(uint8_t *to, const uint8_t *from, size_t n)
{
	memcpy(to, from, 16);
	for (size_t i = 16; i < n; i += 16)
		memcpy(to + i, from + i, 16);
}

static inline uint8_t *
put_more(uint8_t *p, size_t n)
{
	if (n < NIBBLE_MAX)
		return p;
	for (n -= NIBBLE_MAX; n >= 255; n -= 255)
		*p++ = 255;
	*p++ = (uint8_t) n;
	return p;
}

static inline uint8_t *
put_literals(uint8_t *p, const uint8_t *from, size_t n, size_t match)
{
	*p = (uint8_t) ((n < NIBBLE_MAX ? n : NIBBLE_MAX) << 4 |
					(match < NIBBLE_MAX ? match : NIBBLE_MAX));
	p = put_more(p + 1, n);
	copy_roughly(p, from, n);
	return p + n;
}

/* The number of equal bytes, at most `most`. */
static inline size_t
count_equal(const uint8_t *a, const uint8_t *b, size_t most)
{
	size_t		n = 0;
	uint64_t	differ;

	while ((differ = get_u64(a + n) ^ get_u64(b + n)) == 0 && n + 8 < most)
		n += 8;
	n += differ == 0 ? 8 : (size_t) __builtin_ctzll(differ) / 8;
	return n < most ? n : most;
}

size_t
lz_pack(const uint8_t *in, size_t size, uint8_t *out, LzTable *table)
{
	uint8_t    *p = out;
	size_t		written = 0;
	size_t		misses = MISSES_A_STEP;
	size_t		end = size > LAST_MATCH ? size - LAST_MATCH : 0;

	for (size_t at = 0; at < end;)
	{
		uint32_t	four = (uint32_t) get_u64(in + at);
		uint16_t   *slot = &table->at[four * UINT32_C(2654435761) >> (32 - LZ_TABLE_BITS)];
		size_t		distance = (uint16_t) (at - *slot);
		size_t		n;

		*slot = (uint16_t) at;
		if (distance - 1 >= at || (uint32_t) get_u64(in + at - distance) != four)
		{
			at += misses++ / MISSES_A_STEP;
			continue;
		}
		while (at > written && at > distance && in[at - 1] == in[at - 1 - distance])
			at--;
		n = count_equal(in + at + MATCH_MIN, in + at + MATCH_MIN - distance,
						size - LAST_LITERALS - MATCH_MIN - at);
		p = put_literals(p, in + written, at - written, n);
		p = put_more(put_num(p, distance, 2), n);
		written = at += MATCH_MIN + n;
		misses = MISSES_A_STEP;
	}
	return (size_t) (put_literals(p, in + written, size - written, 0) - out);
}

/* Adds the bytes that continue a length.  Returns NULL if the input ends first. */
static inline const uint8_t *
get_more(const uint8_t *in, const uint8_t *end, size_t *n)
{
	while (in < end)
	{
		*n += *in;
		if (*in++ != 255)
			return in;
	}
	return NULL;
}

static inline void
copy_match(uint8_t *to, size_t distance, size_t n)
{
	const uint8_t *from = to - distance;

	if (__builtin_expect(distance >= 16, 1))
	{
		memcpy(to, from, 16);
		memcpy(to + 16, from + 16, 16);
		if (__builtin_expect(n > 32, 0))
			copy_roughly(to + 32, from + 32, n - 32);
	}
	else if (distance >= 8)
		for (size_t i = 0; i < n; i += 8)
			memcpy(to + i, from + i, 8);
	else
		for (size_t i = 0; i < n; i++)
			to[i] = from[i];
}

bool
lz_unpack(LzReader *r, size_t want)
{
	const uint8_t *in = r->in;
	const uint8_t *end = r->in_end;
	uint8_t    *out = r->out;
	size_t		size = r->size;
	size_t		done = r->done;

	if (done == size)
		return true;
	while (done < want)
	{
		size_t		literals;
		size_t		match;
		size_t		distance;

		if (in == end)
			return false;
		literals = *in >> 4;
		match = *in++ & NIBBLE_MAX;

		/* If so few are too many, they end in the slack, and the match is refused. */
		if (__builtin_expect(literals < NIBBLE_MAX && end - in >= 16, 1))
			memcpy(out + done, in, 16);
		else if ((literals == NIBBLE_MAX && (in = get_more(in, end, &literals)) == NULL) ||
				 literals > size - done)
			return false;
		else if (literals + 16 <= (size_t) (end - in))
			copy_roughly(out + done, in, literals);
		else if (literals + 2 <= (size_t) (end - in))
			memcpy(out + done, in, literals);
		else
		{
			if (literals != (size_t) (end - in) || literals != size - done)
				return false;
			memcpy(out + done, in, literals);
			done = size;
			break;
		}
		done += literals;
		distance = get_u16(in + literals);
		in += literals + 2;
		if (match == NIBBLE_MAX && (in = get_more(in, end, &match)) == NULL)
			return false;
		match += MATCH_MIN;

		/* The output ends with literals. */
		if (distance - 1 >= done || done + match >= size)
			return false;
		copy_match(out + done, distance, match);
		done += match;
	}
	r->in = in;
	r->done = done;
	return true;
}
