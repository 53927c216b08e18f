/*
 * siphash.h
 *	  SipHash-1-3, by Aumasson and Bernstein.  Without its secret, nobody can choose values that
 *	  collide.
 */
#ifndef STREAM_SIPHASH_H
#define STREAM_SIPHASH_H

#include "bytes.h"

typedef struct SipSecret
{
	uint64_t	word[2];
} SipSecret;

typedef struct SipHash
{
	uint64_t	v[4];
	uint64_t	tail;			/* the bytes after the last whole word */
	uint64_t	len;
} SipHash;

static inline uint64_t
sip_rotate(uint64_t x, int bits)
{
	return x << bits | x >> (64 - bits);
}

static inline void
sip_round(uint64_t *v)
{
	v[0] += v[1];
	v[2] += v[3];
	v[1] = sip_rotate(v[1], 13) ^ v[0];
	v[3] = sip_rotate(v[3], 16) ^ v[2];
	v[0] = sip_rotate(v[0], 32) + v[3];
	v[2] += v[1];
	v[1] = sip_rotate(v[1], 17) ^ v[2];
	v[3] = sip_rotate(v[3], 21) ^ v[0];
	v[2] = sip_rotate(v[2], 32);
}

static inline void
sip_compress(SipHash *h, uint64_t word)
{
	h->v[3] ^= word;
	sip_round(h->v);
	h->v[0] ^= word;
}

static inline SipHash
sip_begin(const SipSecret *secret)
{
	return (SipHash) {
		.v = {
			secret->word[0] ^ UINT64_C(0x736f6d6570736575),
			secret->word[1] ^ UINT64_C(0x646f72616e646f6d),
			secret->word[0] ^ UINT64_C(0x6c7967656e657261),
			secret->word[1] ^ UINT64_C(0x7465646279746573)
		}
	};
}

/* The result does not depend on how the bytes are divided among calls. */
static inline void
sip_add(SipHash *h, const void *bytes, size_t len)
{
	const uint8_t *p = bytes;

	for (; len >= 8 && h->len % 8 == 0; p += 8, len -= 8, h->len += 8)
		sip_compress(h, get_u64(p));
	for (; len > 0; p++, len--)
	{
		h->tail |= (uint64_t) *p << 8 * (h->len % 8);
		if (++h->len % 8 == 0)
		{
			sip_compress(h, h->tail);
			h->tail = 0;
		}
	}
}

static inline uint64_t
sip_end(SipHash *h)
{
	sip_compress(h, h->tail | h->len << 56);
	h->v[2] ^= 0xff;
	for (int i = 0; i < 3; i++)
		sip_round(h->v);
	return h->v[0] ^ h->v[1] ^ h->v[2] ^ h->v[3];
}

#endif							/* STREAM_SIPHASH_H */
