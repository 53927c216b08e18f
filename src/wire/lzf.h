/*
 * lzf.h
 *	  Decompression of LZF, which Redis applies to the strings of a payload.
 */
#ifndef STREAM_WIRE_LZF_H
#define STREAM_WIRE_LZF_H

#include <stddef.h>
#include <stdint.h>

/* Three bytes of input yield at most 264 of output. */
#define LZF_MAX_RATIO	88

/* False unless the input is valid and yields exactly out_len bytes. */
extern bool lzf_unpack(const uint8_t *in, size_t in_len, uint8_t *out, size_t out_len);

#endif							/* STREAM_WIRE_LZF_H */
