/*
 * glob.c
 *	  Redis' glob patterns.
 */
#include "glob.h"

typedef const unsigned char *Bytes;

/* *at follows the opening bracket, and is moved past the closing one, which may be missing. */
static bool
class_matches(Bytes *at, Bytes end, unsigned char c)
{
	bool		negated = *at < end && **at == '^';
	bool		found = false;
	Bytes		p = *at + negated;

	for (; p < end && *p != ']'; p++)
	{
		if (*p == '\\' && end - p >= 2)
			found |= *++p == c;
		else if (end - p >= 3 && p[1] == '-')
		{
			found |= (p[0] <= c && c <= p[2]) || (p[2] <= c && c <= p[0]);
			p += 2;
		}
		else
			found |= *p == c;
	}
	*at = p < end ? p + 1 : p;
	return found != negated;
}

/* Match one byte against the element at *at, which is not a star, and move past the element. */
static bool
element_matches(Bytes *at, Bytes end, unsigned char c)
{
	unsigned char first = *(*at)++;

	if (first == '[')
		return class_matches(at, end, c);
	if (first == '\\' && *at < end)
		return *(*at)++ == c;
	return first == '?' || first == c;
}

bool
glob_matches(RespArg pattern, RespArg subject)
{
	Bytes		at = (Bytes) pattern.data;
	Bytes		end = at + pattern.len;
	Bytes		after_star = NULL;
	uint32_t	star_end = 0;	/* the latest star has matched up to here */

	/* On a mismatch only the latest star needs to grow. */
	for (uint32_t i = 0; i < subject.len;)
	{
		if (at < end && *at == '*')
		{
			after_star = ++at;
			star_end = i;
		}
		else if (at < end && element_matches(&at, end, (unsigned char) subject.data[i]))
			i++;
		else if (after_star == NULL)
			return false;
		else
		{
			at = after_star;
			i = ++star_end;
		}
	}
	while (at < end && *at == '*')
		at++;
	return at == end;
}
