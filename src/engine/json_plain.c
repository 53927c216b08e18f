/*
 * json_plain.c
 *	  Packing the commonest members of a JSON object into listpack elements in one pass.
 *
 * A member is plain if it has a short name, and a short string, an unsigned number or a boolean as
 * its value.  It has no escape, at most one space before the name and the value, and none after
 * them.  A string that looks like JSON is not plain, because the marker must list it.
 *
 * Strings are scanned and copied a block at a time, so both reads and writes go past their ends.
 * Members near the end of either buffer are therefore left to the caller.
 *
 * The bytes must equal those of the general way, because streams remember digests of the fields as
 * idempotency ids.  test/fuzz/fuzz_json_plain.c compares the two.
 */
#include "json_plain.h"

#include "listpack.h"

#define BLOCK			16
#define NUMBER_MAX		18		/* characters, so that an integer fits into int64_t */
#define NOT_SHORT		(LP_SHORT_MAX + 1)

/* A block or literal starts more than this before the input's end.  `": 1` may follow a block. */
#define READ_MARGIN		(BLOCK + 4)

/* A member writes no more than two elements of the longest short string. */
#define WRITE_MAX		(2 * (1 + LP_SHORT_MAX + 1))

static_assert(NUMBER_MAX < READ_MARGIN, "a number and its delimiter lie within the margin");
static_assert(NOT_SHORT % BLOCK == 0, "the last block ends with the longest element");

typedef uint8_t Block __attribute__((vector_size(BLOCK), aligned(1), may_alias));
typedef uint64_t BlockWords __attribute__((vector_size(BLOCK)));

/* The position in memory of the word's first byte that is not zero. */
static inline size_t
first_byte_set(uint64_t word)
{
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
	return (size_t) __builtin_clzll(word) / 8;
#else
	return (size_t) __builtin_ctzll(word) / 8;
#endif
}

/*
 * Copies the text at s up to a quote, backslash or control character, and the rest of that block.
 * Returns the text's length, or NOT_SHORT if it is longer or reaches a block at or after limit.
 */
static inline size_t
copy_short_text(uint8_t *to, const char *s, const char *limit)
{
	for (size_t i = 0; i < NOT_SHORT && s + i < limit; i += BLOCK)
	{
		Block		c = *(const Block *) (s + i);

		/* XOR with 2 swaps the quote and the space, so one comparison finds quotes and controls. */
		BlockWords	special = (BlockWords) (((c ^ 2) <= ' ') | (c == '\\'));

		*(Block *) (to + i) = c;
		if (special[0] != 0)
			return i + first_byte_set(special[0]);
		if (special[1] != 0)
			return i + 8 + first_byte_set(special[1]);
	}
	return NOT_SHORT;
}

/* Makes an element of the text at to + 1, which is not an integer, and returns its end. */
static inline uint8_t *
close_short_text(uint8_t *to, size_t len)
{
	to[0] = (uint8_t) (0x80 | len);
	to[len + 1] = (uint8_t) (len + 1);
	return to + len + 2;
}

static inline bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/*
 * The put functions write the value at *s as an element, advance *s and return the element's end,
 * or NULL if the value is not plain.  The caller checks that a delimiter follows.
 */
static inline uint8_t *
put_string(uint8_t *to, const char **s, const char *limit)
{
	const char *chars = *s + 1;
	size_t		len = copy_short_text(to + 1, chars, limit);

	if (len == NOT_SHORT || chars[len] != '"' || looks_like_json(chars, len))
		return NULL;
	*s = chars + len + 1;
	return close_short_text(to, len);
}

static inline uint8_t *
put_number(uint8_t *to, const char **s)
{
	const char *start = *s;
	size_t		len = 0;
	int64_t		n = 0;

	while (len < NUMBER_MAX && is_digit(start[len]))
		n = 10 * n + (start[len++] - '0');
	if (start[0] == '0' && len > 1)
		return NULL;
	*s = start + len;
	if (start[len] != '.')
		return to + lp_int_write(to, n);
	do
		len++;
	while (len < NUMBER_MAX && is_digit(start[len]));
	if (start[len - 1] == '.')
		return NULL;
	memcpy(to + 1, start, NUMBER_MAX);
	*s = start + len;
	return close_short_text(to, len);
}

static inline uint8_t *
put_boolean(uint8_t *to, const char **s)
{
	size_t		len = memcmp(*s, "true", 4) == 0 ? 4 : memcmp(*s, "false", 5) == 0 ? 5 : 0;

	memcpy(to + 1, *s, 8);
	*s += len;
	return len > 0 ? close_short_text(to, len) : NULL;
}

bool
json_pack_plain(JsonSpan *json, NameSet *names, uint8_t **out, const uint8_t *out_end)
{
	const char *end = json->str + json->len;
	const char *limit = json->len > READ_MARGIN ? end - READ_MARGIN : json->str;
	const char *member = json->str;
	uint8_t    *done = *out;
	bool		at_end = false;

	while (!at_end && member < limit && out_end - done >= WRITE_MAX)
	{
		const char *p = member + (*member == ' ');
		JsonSpan	name = {p + 1, copy_short_text(done + 1, p + 1, limit)};
		uint8_t    *to;

		/* A name that starts with a digit or a sign may need an integer's encoding. */
		if (*p != '"' || (uint8_t) p[1] <= '9' || name.len == NOT_SHORT ||
			memcmp(name.str + name.len, "\":", 2) != 0)
			break;
		to = close_short_text(done, name.len);
		p = name.str + name.len + 2;
		p += *p == ' ';
		if (p >= limit)
			break;
		if (*p == '"')
			to = put_string(to, &p, limit);
		else
			to = is_digit(*p) ? put_number(to, &p) : put_boolean(to, &p);
		if (to == NULL || (*p != ',' && *p != '}') || !name_set_add(names, name))
			break;
		at_end = *p == '}';
		member = p + !at_end;
		done = to;
	}
	*out = done;
	*json = (JsonSpan) {member, (size_t) (end - member)};
	return at_end;
}
