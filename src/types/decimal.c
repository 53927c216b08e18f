/*
 * decimal.c
 *	  Converting short decimal numbers without the server's input functions.
 */
#include "types/decimal.h"

#include "compat.h"

/*
 * The short on-disk form of numeric, which pg_upgrade keeps stable: a header word, then base-10000
 * digits without leading or trailing zeros.  sql/conversions.sql compares it with numeric_in.
 */
#define SHORT_FORM		0x8000
#define SHORT_NEGATIVE	0x2000
#define SCALE_SHIFT		7
#define WEIGHT_MASK		0x7F
#define BASE			10000

bool
decimal_parse(const char *s, size_t len, int64 *num, int *scale)
{
	const char *end = s + len;
	bool		minus = len > 0 && *s == '-';
	const char *first = s + minus;
	const char *point = NULL;
	uint64		u = 0;

	for (s = first; s < end; s++)
	{
		if (likely(*s >= '0' && *s <= '9'))
			u = u * 10 + (*s - '0');
		else if (*s == '.' && point == NULL && s > first)
			point = s;
		else
			return false;
	}
	if (first == end || end - first - (point != NULL) > DECIMAL_DIGITS || (minus && u == 0))
		return false;
	*num = minus ? -(int64) u : (int64) u;
	*scale = point != NULL ? (int) (end - point - 1) : 0;
	return true;
}

Numeric
decimal_to_numeric(void *buffer, int64 num, int scale)
{
	static const int padding[] = {1, 1000, 100, 10};
	uint64		u = (uint64) (num < 0 ? -num : num) * padding[scale & 3];
	uint16	   *word = (uint16 *) buffer + VARHDRSZ / sizeof(uint16);
	uint16		digit[5];
	int			weight = u == 0 ? 0 : -1 - (int) ((scale + 3u) / 4);
	int			n = 0;

	for (; u != 0; u /= BASE, weight++)
		if (n > 0 || u % BASE != 0)
			digit[n++] = (uint16) (u % BASE);
	SET_VARSIZE(buffer, VARHDRSZ + (1 + n) * sizeof(uint16));
	*word++ = SHORT_FORM | (num < 0 ? SHORT_NEGATIVE : 0) | scale << SCALE_SHIFT |
		(weight & WEIGHT_MASK);
	while (n > 0)
		*word++ = digit[--n];
	return buffer;
}
