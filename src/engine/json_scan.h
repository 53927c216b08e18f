/*
 * json_scan.h
 *	  Looking into JSON text without allocating or failing, so that callers may hold a lock.
 */
#ifndef STREAM_JSON_SCAN_H
#define STREAM_JSON_SCAN_H

#include <stddef.h>
#include <stdint.h>

#include "siphash.h"

typedef struct JsonSpan
{
	const char *str;
	size_t		len;
} JsonSpan;

extern bool json_is_number(const char *s, size_t len);

/*
 * Rounds a number, which may have a plus sign or leading zeros, to an integer in -most..most.
 * Halves round away from zero.  Returns false for any other text.
 */
extern bool json_round(JsonSpan number, int32_t most, int32_t *rounded);

/* jsonb drops the sign of a zero.  Any other text is returned as it is. */
extern JsonSpan json_unsigned_zero(JsonSpan scalar);

/*
 * Narrows *json to the value at a path of names and array indexes, such as "items.0.sku".  A string
 * loses its quotes, but keeps its escapes.  Returns false if the value is missing or null.  The
 * text need not be valid; the result always lies within it.
 */
extern bool json_find_path(JsonSpan *json, const char *path, size_t len);

/*
 * Returns the text up to the next comma, colon or closing bracket outside strings and nested
 * values, and advances *json to that delimiter.  In valid JSON this is one name or value.
 */
extern JsonSpan json_skip_item(JsonSpan *json);

/* Are more than `levels` objects and arrays open at any point?  The text need not be valid. */
extern bool json_nests_deeper(JsonSpan json, size_t levels);

/*
 * A strict reader.  Each function skips leading white space and advances *json.
 */
static inline bool
json_is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static inline bool
json_at_end(JsonSpan *json)
{
	while (json->len > 0 && json_is_space(json->str[0]))
		*json = (JsonSpan) {json->str + 1, json->len - 1};
	return json->len == 0;
}

static inline bool
json_accept(JsonSpan *json, char c)
{
	/* Usually no white space comes first. */
	if ((json->len == 0 || json->str[0] != c) && (json_at_end(json) || json->str[0] != c))
		return false;
	*json = (JsonSpan) {json->str + 1, json->len - 1};
	return true;
}

/* What the reader has come across.  The caller decides whether it can handle these. */
#define JSON_HAS_ESCAPE			0x1
#define JSON_HAS_WIDE_ESCAPE	0x2 /* one for a character beyond ASCII */
#define JSON_HAS_EXTREME_NUMBER	0x4 /* with an exponent, or longer than JSON_NUMBER_MAX */

#define JSON_NUMBER_MAX	1000

/*
 * A member's name as written, without its quotes, and the colon.  Flags are added to *found.  As in
 * jsonb, \u0000 and half a surrogate pair are errors.
 */
extern bool json_scan_name(JsonSpan *json, JsonSpan *name, unsigned *found);

/* The same for a value, with any quotes.  Fails if it nests more than `depth` levels. */
extern bool json_scan_value(JsonSpan *json, JsonSpan *value, int depth, unsigned *found);

/* The same two for callers that use the text as it is: an escape counts as a syntax error. */
static inline bool
json_read_name(JsonSpan *json, JsonSpan *name)
{
	unsigned	found = 0;

	return json_scan_name(json, name, &found) && (found & JSON_HAS_ESCAPE) == 0;
}

static inline bool
json_read_value(JsonSpan *json, JsonSpan *value, int depth)
{
	unsigned	found = 0;

	return json_scan_value(json, value, depth, &found) && (found & JSON_HAS_ESCAPE) == 0;
}

/*
 * Copies text that the reader has accepted to `out`, which has room for escaped.len bytes, and
 * decodes its escapes to UTF-8.  With stays_json, the escapes that JSON requires are kept and
 * spelled as jsonb prints them, so that a string has only one spelling.
 */
extern JsonSpan json_unescape(JsonSpan escaped, bool stays_json, char *out);

#define JSON_CHAR_MAX	4		/* bytes of a decoded escape */

/*
 * The same without stays_json, for any text and a piece at a time: advances *escaped until fewer
 * than JSON_CHAR_MAX bytes of `room` are left, and returns how many it has written.  An invalid
 * escape stands for itself.
 */
extern size_t json_decode_some(JsonSpan *escaped, char *out, size_t room);

/* Hashes what json_decode_some makes of the text. */
extern uint64_t json_hash_string(JsonSpan escaped, const SipSecret *secret);

/*
 * Hashes an object or array, whatever its spacing, its escapes and the order of its members.
 * Returns false for any other text, and if it nests more than `depth` levels.
 */
extern bool json_hash_nested(JsonSpan json, int depth, const SipSecret *secret, uint64_t *hash);

#endif							/* STREAM_JSON_SCAN_H */
