/*
 * bytes.h
 *	  Numbers and ids in stored bytes: little endian, not aligned.
 */
#ifndef STREAM_BYTES_H
#define STREAM_BYTES_H

#include "engine.h"

static inline uint64_t
get_num(const uint8_t *p, int bytes)
{
	uint64_t	v = 0;

#pragma GCC unroll 8
	while (bytes-- > 0)
		v = v << 8 | p[bytes];
	return v;
}

/* The put functions return where the next goes. */
static inline uint8_t *
put_num(uint8_t *p, uint64_t v, int bytes)
{
	for (int i = 0; i < bytes; i++)
		*p++ = (uint8_t) (v >> 8 * i);
	return p;
}

/* Written out, so that the compiler makes one load or store of it. */
static inline uint64_t
get_u64(const uint8_t *p)
{
	return (uint64_t) p[0] | (uint64_t) p[1] << 8 | (uint64_t) p[2] << 16 | (uint64_t) p[3] << 24 |
		(uint64_t) p[4] << 32 | (uint64_t) p[5] << 40 | (uint64_t) p[6] << 48 | (uint64_t) p[7] << 56;
}

static inline uint16_t
get_u16(const uint8_t *p)
{
	return (uint16_t) (p[0] | p[1] << 8);
}

static inline uint8_t *
put_u64(uint8_t *p, uint64_t v)
{
	p[0] = (uint8_t) v;
	p[1] = (uint8_t) (v >> 8);
	p[2] = (uint8_t) (v >> 16);
	p[3] = (uint8_t) (v >> 24);
	p[4] = (uint8_t) (v >> 32);
	p[5] = (uint8_t) (v >> 40);
	p[6] = (uint8_t) (v >> 48);
	p[7] = (uint8_t) (v >> 56);
	return p + 8;
}

static inline StreamId
get_sid(const uint8_t *p)
{
	return (StreamId) {get_u64(p), get_u64(p + 8)};
}

static inline uint8_t *
put_sid(uint8_t *p, StreamId id)
{
#ifdef ENG_LITTLE_ENDIAN
	return (uint8_t *) memcpy(p, &id, 16) + 16;
#else
	return put_u64(put_u64(p, id.ms), id.seq);
#endif
}

#endif							/* STREAM_BYTES_H */
