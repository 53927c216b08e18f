/*
 * lzf.c
 *	  Decompression of LZF.
 *
 *	000LLLLL bytes					L + 1 literal bytes
 *	LLLDDDDD DDDDDDDD				L + 2 bytes from D + 1 back
 *	111DDDDD LLLLLLLL DDDDDDDD		L + 9 bytes from D + 1 back
 */
#include "wire/lzf.h"

#include <string.h>

#define LONG_MATCH	7

bool
lzf_unpack(const uint8_t *in, size_t in_len, uint8_t *out, size_t out_len)
{
	size_t		i = 0;
	size_t		o = 0;

	while (i < in_len)
	{
		size_t		len = in[i] >> 5;
		size_t		low = in[i++] & 31;
		size_t		distance;

		if (len == 0)
		{
			len = low + 1;
			if (len > in_len - i || len > out_len - o)
				return false;
			memcpy(out + o, in + i, len);
			i += len;
			o += len;
			continue;
		}
		if (len == LONG_MATCH && i < in_len)
			len += in[i++];
		if (i == in_len)
			return false;
		len += 2;
		distance = (low << 8 | in[i++]) + 1;
		if (distance > o || len > out_len - o)
			return false;
		/* the ranges may overlap, to repeat a pattern */
		for (; len > 0; len--, o++)
			out[o] = out[o - distance];
	}
	return o == out_len;
}
