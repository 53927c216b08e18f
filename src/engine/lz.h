/*
 * lz.h
 *	  Compression of a block's dictionaries, in the published block format of LZ4.
 *
 * The server's lz4 would not do.  A dump has these bytes as they are, so every server must be able
 * to read them, and a lookup wants to stop as soon as it has the values that it needs.
 */
#ifndef STREAM_LZ_H
#define STREAM_LZ_H

#include "engine.h"

/* The bytes after a buffer that may be touched: both of lz_pack's, and the output of lz_unpack. */
#define LZ_SLACK		32

#define LZ_TABLE_BITS	12

/* Where sequences of four bytes were last seen.  Its contents affect only the ratio. */
typedef struct LzTable
{
	uint16_t	at[1 << LZ_TABLE_BITS];
} LzTable;

static inline size_t
lz_bound(size_t size)
{
	return size + size / 255 + 16;
}

/* Returns the size of the output, which has room for lz_bound(size). */
extern size_t lz_pack(const uint8_t *in, size_t size, uint8_t *out, LzTable *table);

typedef struct LzReader
{
	const uint8_t *in;
	const uint8_t *in_end;
	uint8_t    *out;
	size_t		size;			/* of the whole output */
	size_t		done;			/* at first 0 */
} LzReader;

/*
 * Continues until at least `want` bytes are done, or all.  Returns false if the input is malformed,
 * which includes that it does not end together with the output.
 */
extern bool lz_unpack(LzReader *r, size_t want);

#endif							/* STREAM_LZ_H */
