/*
 * json_scan.c
 *	  Looking into JSON text without allocating or failing.
 */
#include "json_scan.h"

#include <string.h>

#define INDEX_DIGITS	9		/* of an array index, so that it fits into a long */

static bool
skip_digits(const char **p, const char *end)
{
	const char *start = *p;

	while (*p < end && **p >= '0' && **p <= '9')
		(*p)++;
	return *p > start;
}

static bool
skip_char(const char **p, const char *end, char c)
{
	if (*p == end || **p != c)
		return false;
	(*p)++;
	return true;
}

bool
json_is_number(const char *s, size_t len)
{
	const char *end = s + len;

	(void) skip_char(&s, end, '-');
	if (!skip_char(&s, end, '0') && !skip_digits(&s, end))
		return false;
	if (skip_char(&s, end, '.') && !skip_digits(&s, end))
		return false;
	if (!skip_char(&s, end, 'e') && !skip_char(&s, end, 'E'))
		return s == end;
	if (!skip_char(&s, end, '+'))
		(void) skip_char(&s, end, '-');
	return skip_digits(&s, end) && s == end;
}

static bool
is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Reads a name or value, up to the next delimiter outside strings and nested values. */
static JsonSpan
read_item(const char **next, const char *end)
{
	const char *p = *next;
	const char *start;
	size_t		depth = 0;
	bool		quoted = false;

	while (p < end && is_space(*p))
		p++;
	for (start = p; p < end; p++)
	{
		if (*p == '"')
			quoted = !quoted;
		else if (quoted)
			p += *p == '\\' && p + 1 < end;
		else if (*p == '{' || *p == '[')
			depth++;
		else if (depth > 0)
			depth -= *p == '}' || *p == ']';
		else if (*p == ',' || *p == ':' || *p == '}' || *p == ']')
			break;
	}
	*next = p;
	while (p > start && is_space(p[-1]))
		p--;
	return (JsonSpan) {start, (size_t) (p - start)};
}

static JsonSpan
unquote(JsonSpan s)
{
	return s.len >= 2 && s.str[0] == '"' ? (JsonSpan) {s.str + 1, s.len - 2} : s;
}

static bool
span_is(JsonSpan s, const char *str, size_t len)
{
	return s.len == len && memcmp(s.str, str, len) == 0;
}

/* Returns -1 if the step is not an array index. */
static long
array_index(const char *step, size_t len)
{
	const char *p = step;
	long		index = 0;

	if (len > INDEX_DIGITS || !skip_digits(&p, step + len) || p != step + len)
		return -1;
	for (size_t i = 0; i < len; i++)
		index = index * 10 + (step[i] - '0');
	return index;
}

/* As in jsonb, the last of several members with one name counts. */
static bool
find_step(JsonSpan *json, const char *step, size_t len)
{
	const char *p = json->str;
	const char *end = p + json->len;
	bool		object = skip_char(&p, end, '{');
	long		index = array_index(step, len);
	bool		found = false;

	if (!object && !skip_char(&p, end, '['))
		return false;
	do
	{
		JsonSpan	item = read_item(&p, end);
		bool		match = object ? span_is(unquote(item), step, len) : index-- == 0;

		if (object && !skip_char(&p, end, ':'))
			return false;
		if (object)
			item = read_item(&p, end);
		if (match && item.len > 0)
		{
			*json = item;
			found = true;
		}
	} while (skip_char(&p, end, ','));
	return found;
}

bool
json_find_path(JsonSpan *json, const char *path, size_t len)
{
	size_t		start = 0;

	for (size_t i = 0; i <= len; i++)
		if (i == len || path[i] == '.')
		{
			if (!find_step(json, path + start, i - start))
				return false;
			start = i + 1;
		}
	if (span_is(*json, "null", 4))
		return false;
	*json = unquote(*json);
	return true;
}
