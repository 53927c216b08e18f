/*
 * idtext.c
 *	  Reading and writing the text of an entry id.
 */
#include "types/idtext.h"

/*
 * Read decimal digits up to the end or a dash; false: none, another byte, or
 * more than 64 bits.
 */
static bool
parse_u64(const char **s, const char *end, uint64_t *v)
{
	const char *p = *s;
	const char *safe = end - p > 19 ? p + 19 : end; /* 19 digits cannot overflow */
	uint64_t	n = 0;

	if (p == end || *p == '-')
		return false;
	for (; p < safe && (unsigned) (*p - '0') <= 9; p++)
		n = n * 10 + (unsigned) (*p - '0');
	for (; p < end && *p != '-'; p++)
	{
		unsigned	digit = (unsigned char) *p - '0';

		if (digit > 9)
			return false;
		if (n >= UINT64_MAX / 10 && (n > UINT64_MAX / 10 || digit > UINT64_MAX % 10))
			return false;
		n = n * 10 + digit;
	}
	*s = p;
	*v = n;
	return true;
}

bool
idtext_parse(const char *s, size_t len, StreamId *id, bool *has_seq)
{
	const char *end = s + len;

	if (len > IDTEXT_IN_MAX || !parse_u64(&s, end, &id->ms))
		return false;
	id->seq = 0;
	*has_seq = s < end;
	if (!*has_seq)
		return true;
	s++;						/* the dash */
	return parse_u64(&s, end, &id->seq) && s == end;
}

size_t
idtext_print_u64(uint64_t v, char *buf)
{
	static const char pairs[] =
		"00010203040506070809101112131415161718192021222324252627282930313233343536373839"
		"40414243444546474849505152535455565758596061626364656667686970717273747576777879"
		"8081828384858687888990919293949596979899";
	size_t		n = 1;
	uint64_t	rest = v;
	char	   *p;

	/* Times in milliseconds have 13 digits. */
	if (v >= UINT64_C(1000000000000))
	{
		n += 12;
		rest /= UINT64_C(1000000000000);
	}
	for (; rest >= 10; rest /= 10)
		n++;
	p = buf + n;
	*p = '\0';
	for (; v >= 10000; v /= 10000)
	{
		uint32_t	four = (uint32_t) (v % 10000);

		p -= 4;
		memcpy(p, pairs + 2 * (size_t) (four / 100), 2);
		memcpy(p + 2, pairs + 2 * (size_t) (four % 100), 2);
	}
	for (; p > buf; v /= 10)
		*--p = (char) ('0' + v % 10);
	return n;
}

size_t
idtext_print(StreamId id, char buf[IDTEXT_OUT_MAX])
{
	size_t		n = idtext_print_u64(id.ms, buf);

	buf[n++] = '-';
	return n + idtext_print_u64(id.seq, buf + n);
}
