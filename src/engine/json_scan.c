/*
 * json_scan.c
 *	  Looking into JSON text without allocating or failing.
 */
#include "json_scan.h"

#include <string.h>

#include "bytes.h"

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

/* Reads a name or value, up to the next delimiter outside strings and nested values. */
static JsonSpan
read_item(const char **next, const char *end)
{
	const char *p = *next;
	const char *start;
	size_t		depth = 0;
	bool		quoted = false;

	while (p < end && json_is_space(*p))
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
	while (p > start && json_is_space(p[-1]))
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

/* --- strict reading --- */

#define EACH_BYTE(c)	(UINT64_C(0x0101010101010101) * (c))

/* The length of the text before the first quote, backslash or control character. */
static inline size_t
plain_length(const uint8_t *s, size_t len)
{
	size_t		i = 0;

	for (; len - i >= 8; i += 8)
	{
		/* Only such a byte starts a borrow, so the lowest bit that is set marks the first. */
		uint64_t	w = get_u64(s + i);
		uint64_t	borrows = (w - EACH_BYTE(' ')) | ((w ^ EACH_BYTE('"')) - EACH_BYTE(1)) |
			((w ^ EACH_BYTE('\\')) - EACH_BYTE(1));
		uint64_t	found = borrows & ~w & EACH_BYTE(0x80);

		if (found != 0)
			return i + (size_t) __builtin_ctzll(found) / 8;
	}
	while (i < len && s[i] >= ' ' && s[i] != '"' && s[i] != '\\')
		i++;
	return i;
}

/* The rest of a string, after its opening quote. */
static inline bool
skip_string(JsonSpan *json)
{
	size_t		n = plain_length((const uint8_t *) json->str, json->len);

	if (n == json->len || json->str[n] != '"')
		return false;
	*json = (JsonSpan) {json->str + n + 1, json->len - n - 1};
	return true;
}

static bool
skip_literal(JsonSpan *json)
{
	const char *s = json->str;
	size_t		n = 0;
	JsonSpan	word;

	while (n < json->len && s[n] > ' ' && s[n] != ',' && s[n] != '}' && s[n] != ']')
		n++;
	word = (JsonSpan) {s, n};
	*json = (JsonSpan) {s + n, json->len - n};
	return span_is(word, "true", 4) || span_is(word, "false", 5) || span_is(word, "null", 4) ||
		json_is_number(s, n);
}

/* The rest of an object or array, after its opening bracket. */
static bool
skip_container(JsonSpan *json, char closer, int depth)
{
	JsonSpan	item;

	if (json_accept(json, closer))
		return true;
	do
	{
		if ((closer == '}' && !json_read_name(json, &item)) || !json_read_value(json, &item, depth))
			return false;
	} while (json_accept(json, ','));
	return json_accept(json, closer);
}

bool
json_read_name(JsonSpan *json, JsonSpan *name)
{
	if (!json_accept(json, '"'))
		return false;
	name->str = json->str;
	if (!skip_string(json))
		return false;
	name->len = (size_t) (json->str - name->str) - 1;
	return json_accept(json, ':');
}

bool
json_read_value(JsonSpan *json, JsonSpan *value, int depth)
{
	bool		valid;
	char		first;

	if (json_at_end(json))
		return false;
	value->str = json->str;
	first = json->str[0];
	if (first != '"' && first != '{' && first != '[')
		valid = skip_literal(json);
	else
	{
		*json = (JsonSpan) {json->str + 1, json->len - 1};
		valid = first == '"' ? skip_string(json)
			: depth > 0 && skip_container(json, first == '{' ? '}' : ']', depth - 1);
	}
	value->len = (size_t) (json->str - value->str);
	return valid;
}
