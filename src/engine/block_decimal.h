/*
 * block_decimal.h
 *	  Which listpack elements a block stores as decimals.
 */
#ifndef STREAM_BLOCK_DECIMAL_H
#define STREAM_BLOCK_DECIMAL_H

#include "block.h"

/*
 * Reads an element, which is followed by its back length.  Returns false unless
 * block_decimal_element gives it back.
 */
static inline bool
block_parse_decimal(const uint8_t *element, int64_t *digits, int *scale)
{
	size_t		len = lp_short_len(element);
	const uint8_t *start = element + 1 + (element[1] == '-');
	const uint8_t *p = start;
	const uint8_t *point;
	const uint8_t *end;
	uint64_t	v = 0;

	*scale = 0;
	if (len > LP_SHORT_MAX)
		return lp_is_int(element, digits);
	end = element + 1 + len;

	/* The back length of so short a string is below '.', and ends both loops. */
	if (end - start > BLOCK_SCALE_MAX + 1)
		return false;
	for (; (unsigned) (*p - '0') < 10; p++)
		v = v * 10 + (unsigned) (*p - '0');
	point = p++;
	if (*point != '.' || point == start || (*start == '0' && point != start + 1))
		return false;
	for (; (unsigned) (*p - '0') < 10; p++)
		v = v * 10 + (unsigned) (*p - '0');
	*digits = start == element + 1 ? (int64_t) v : -(int64_t) v;
	*scale = (int) (p - point - 1);
	return p == end && *scale > 0 && (v != 0 || start == element + 1);
}

#endif							/* STREAM_BLOCK_DECIMAL_H */
