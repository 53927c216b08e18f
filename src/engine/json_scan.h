/*
 * json_scan.h
 *	  Looking into JSON text without allocating or failing, so that callers may hold a lock.
 */
#ifndef STREAM_JSON_SCAN_H
#define STREAM_JSON_SCAN_H

#include <stdbool.h>
#include <stddef.h>

typedef struct JsonSpan
{
	const char *str;
	size_t		len;
} JsonSpan;

extern bool json_is_number(const char *s, size_t len);

/*
 * Narrows *json to the value at a path of names and array indexes, such as "items.0.sku".  A string
 * loses its quotes.  Escapes are not decoded, in names or values.  Returns false if the value is
 * missing or null.  The text need not be valid; the result always lies within it.
 */
extern bool json_find_path(JsonSpan *json, const char *path, size_t len);

/*
 * A strict reader for JSON that contains no escapes.  Each function skips leading white space and
 * advances *json.  A backslash counts as a syntax error.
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
	if (json_at_end(json) || json->str[0] != c)
		return false;
	*json = (JsonSpan) {json->str + 1, json->len - 1};
	return true;
}

/* A member's name, without its quotes, and the colon. */
extern bool json_read_name(JsonSpan *json, JsonSpan *name);

/* A value as written, with any quotes.  Fails if it nests more than `depth` levels. */
extern bool json_read_value(JsonSpan *json, JsonSpan *value, int depth);

#endif							/* STREAM_JSON_SCAN_H */
