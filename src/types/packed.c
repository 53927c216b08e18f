/*
 * packed.c
 *	  pack_json, and reading the marker that it writes.
 */
#include "types/packed.h"

#include "utils/builtins.h"

#include "engine/json_scan.h"

static bool
looks_like_json(const char *s, size_t len)
{
	if (len == 0)
		return false;
	return s[0] == '{' || s[0] == '[' || (s[0] <= '9' && json_is_number(s, len)) ||
		(len == 4 && memcmp(s, "true", 4) == 0) || (len == 5 && memcmp(s, "false", 5) == 0);
}

/* --- writing --- */

static void
add_cstring(FieldsBuilder *b, const char *s)
{
	fields_add(b, s, strlen(s));
}

static inline void
add_exception(StringInfo marker, const JsonbValue *name, const char *suffix)
{
	if (marker->len > 1)
		appendStringInfoCharMacro(marker, ',');
	fields_append_string(marker, name->val.string.val, name->val.string.len);
	appendBinaryStringInfo(marker, suffix, (int) strlen(suffix));
}

static void
add_member(FieldsBuilder *b, StringInfo marker, const JsonbValue *name, const JsonbValue *v)
{
	fields_add(b, name->val.string.val, name->val.string.len);
	fields_add_jsonb(b, v);
	if (v->type == jbvNull)
		add_exception(marker, name, ":\"null\"");
	else if (v->type == jbvString && looks_like_json(v->val.string.val, v->val.string.len))
		add_exception(marker, name, ":\"string\"");
}

StreamFields *
fields_pack(Jsonb *json)
{
	FieldsBuilder b;
	StringInfoData marker;

	fields_begin(&b);
	initStringInfo(&marker);
	if (JB_ROOT_IS_OBJECT(json))
	{
		JsonbIterator *it = JsonbIteratorInit(&json->root);
		JsonbValue	name;
		JsonbValue	value;

		(void) JsonbIteratorNext(&it, &value, true);
		appendStringInfoCharMacro(&marker, '{');
		while (JsonbIteratorNext(&it, &name, true) == WJB_KEY)
		{
			(void) JsonbIteratorNext(&it, &value, true);
			add_member(&b, &marker, &name, &value);
		}
		appendStringInfoCharMacro(&marker, '}');
	}
	else
		(void) JsonbToCString(&marker, &json->root, VARSIZE(json));
	add_cstring(&b, PACKED_NAME);
	fields_add(&b, marker.data, marker.len);
	return fields_end(&b);
}

StreamFields *
fields_end_row(FieldsBuilder *b)
{
	if (b->count == 0)
	{
		add_cstring(b, PACKED_NAME);
		add_cstring(b, "{}");
	}
	return fields_end(b);
}

PG_FUNCTION_INFO_V1(stream_pack_json);
Datum
stream_pack_json(PG_FUNCTION_ARGS)
{
	PG_RETURN_POINTER(fields_pack(PG_GETARG_JSONB_P(0)));
}

/* --- reading --- */

static bool
parses(const LpValue *v, JsonSemAction *actions)
{
	return fields_is_text(v) && pg_parse_json(JsonLexer(v->str, v->len), actions) == JSON_SUCCESS;
}

bool
value_is_nested(const LpValue *v)
{
	JsonSemAction none = {0};

	return v->len > 0 && (v->str[0] == '{' || v->str[0] == '[') && parses(v, &none);
}

typedef struct MarkerParse
{
	Packing    *packing;
	char	   *name;			/* of the current member */
	int			members;
} MarkerParse;

static JsonActionResult
on_name(void *state, char *name, bool isnull)
{
	MarkerParse *m = state;

	m->name = name;
	m->members++;
	JSON_ACTION_DONE;
}

static JsonActionResult
on_type(void *state, char *token, JsonTokenType type)
{
	MarkerParse *m = state;

	if (strcmp(token, "null") == 0)
		m->packing->nulls = lappend(m->packing->nulls, m->name);
	else if (strcmp(token, "string") == 0)
		m->packing->strings = lappend(m->packing->strings, m->name);
	JSON_ACTION_DONE;
}

static int
compare_names(const void *a, const void *b)
{
	return strcmp(lfirst((const ListCell *) a), lfirst((const ListCell *) b));
}

bool
packing_read(const NodeEntry *e, Packing *p)
{
	MarkerParse m = {.packing = p};
	JsonSemAction actions = {.semstate = &m};
	LpValue		v;

	*p = (Packing) {.marker = fields_find(e, PACKED_NAME, strlen(PACKED_NAME))};
	if (p->marker == NULL)
		return false;
	lp_get(p->marker, &v);
	p->object = v.len > 0 && v.str[0] == '{';
	if (!p->object)
		return parses(&v, &actions);
	if (v.len == 2 && v.str[1] == '}')
		return true;
	actions.object_field_start = on_name;
	actions.scalar = on_type;
	if (!parses(&v, &actions) || m.members != list_length(p->nulls) + list_length(p->strings))
		return false;
	if (p->strings != NIL)
		qsort(p->strings->elements, p->strings->length, sizeof(ListCell), compare_names);
	return true;
}

bool
packed_is_string(const Packing *p, const char *name, size_t len, const LpValue *v)
{
	ListCell	key;

	if (!looks_like_json(v->str, v->len))
		return true;
	if (p->strings == NIL)
		return false;
	key.ptr_value = pnstrdup(name, len);
	return bsearch(&key, p->strings->elements, p->strings->length, sizeof(ListCell),
				   compare_names) != NULL;
}
