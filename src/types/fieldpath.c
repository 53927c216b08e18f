/*
 * fieldpath.c
 *	  Finding a field or a nested member in an entry.
 */
#include "types/fieldpath.h"

#include "engine/json_scan.h"

NodeEntry
fields_as_entry(const StreamFields *f)
{
	const uint8 *lp = streamfields_lp(f);
	NodeEntry	e = {.nfields = lp_count(lp) / 2, .names = lp_first(lp)};

	e.values = lp_next(e.names);
	e.fields_end = lp + streamfields_bytes(f) - 1;
	return e;
}

const uint8 *
fields_find(const NodeEntry *e, const char *name, size_t len)
{
	const uint8 *field = e->names;
	const uint8 *value = e->values;
	const uint8 *found = NULL;

	for (uint32 i = 0; i < e->nfields; i++)
	{
		if (i > 0)
		{
			field = lp_next(e->same_fields ? field : value);
			value = lp_next(e->same_fields ? value : field);
		}
		if (lp_equal(field, name, len))
			found = value;
	}
	return found;
}

bool
fields_find_path(const NodeEntry *e, const char *path, size_t len, LpValue *v, bool *is_json)
{
	const uint8 *value = fields_find(e, path, len);
	const char *dot = value == NULL ? memchr(path, '.', len) : NULL;
	JsonSpan	member;

	if (dot != NULL)
		value = fields_find(e, path, dot - path);
	if (value == NULL)
		return false;
	lp_get(value, v);
	member = (JsonSpan) {v->str, v->len};
	if (dot != NULL && !json_find_path(&member, dot + 1, len - (dot + 1 - path)))
		return false;
	v->str = member.str;
	v->len = member.len;
	*is_json = dot != NULL;
	return true;
}
