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

#endif							/* STREAM_JSON_SCAN_H */
