/*
 * json_plain.h
 *	  Packing the commonest members of a JSON object into listpack elements in one pass.
 */
#ifndef STREAM_JSON_PLAIN_H
#define STREAM_JSON_PLAIN_H

#include <string.h>

#include "json_scan.h"

/* The field that marks a packed entry: see types/packed.h. */
#define PACKED_NAME		"$json"

/* Is a value with this text read as JSON, unless the marker says otherwise?  See types/packed.h. */
static inline bool
looks_like_json(const char *s, size_t len)
{
	if (len == 0)
		return false;
	if (s[0] <= '9')
		return s[len - 1] <= '9' && json_is_number(s, len);
	return s[0] == '{' || s[0] == '[' ||
		(len == 4 && memcmp(s, "true", 4) == 0) || (len == 5 && memcmp(s, "false", 5) == 0);
}

#define NAME_SET_MAX	64

/* The names of an object's members so far.  It is empty if n and filter are 0. */
typedef struct NameSet
{
	int			n;
	uint64_t	filter;			/* a bit for each name, which spares most new ones the search */
	JsonSpan	names[NAME_SET_MAX];
} NameSet;

/* Returns false if the name is there already, or the set is full. */
static inline bool
name_set_add(NameSet *set, JsonSpan name)
{
	size_t		hash = name.len > 0 ? 5 * name.len + (uint8_t) name.str[0] : 0;
	uint64_t	bit = UINT64_C(1) << hash % 64;

	if (set->n == NAME_SET_MAX)
		return false;
	for (int i = (set->filter & bit) != 0 ? 0 : set->n; i < set->n; i++)
		if (set->names[i].len == name.len && memcmp(set->names[i].str, name.str, name.len) == 0)
			return false;
	set->filter |= bit;
	set->names[set->n++] = name;
	return true;
}

/*
 * Packs members from the start of *json for as long as they are plain, adds their names to the set,
 * and advances *json and *out.  Returns true with *json at the object's closing brace, or false
 * with it at the start of a member, which the caller must read in the general way.
 *
 * The elements are those that lp_str_write gives for each name and value.  The bytes between *out
 * and out_end may be overwritten.
 */
extern bool json_pack_plain(JsonSpan *json, NameSet *names, uint8_t **out, const uint8_t *out_end);

#endif							/* STREAM_JSON_PLAIN_H */
