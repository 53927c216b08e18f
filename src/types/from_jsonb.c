/*
 * from_jsonb.c
 *	  The cast from jsonb to streamfields.
 *
 * The result is that of parsing the jsonb's text.  Stand-ins for binary data and invalid input
 * take that route, so that their rules exist only in the parser.
 */
#include "types/packed.h"

#include "utils/builtins.h"

void
fields_add_jsonb(FieldsBuilder *b, const JsonbValue *v)
{
	char	   *s;

	switch (v->type)
	{
		case jbvNull:
			fields_add_null(b);
			return;
		case jbvString:
			fields_add(b, v->val.string.val, v->val.string.len);
			return;
		case jbvBool:
			fields_add(b, v->val.boolean ? "true" : "false", v->val.boolean ? 4 : 5);
			return;
		case jbvNumeric:
			s = DatumGetCString(DirectFunctionCall1(numeric_out, NumericGetDatum(v->val.numeric)));
			break;
		default:
			s = JsonbToCString(NULL, v->val.binary.data, v->val.binary.len);
	}
	fields_add(b, s, strlen(s));
	pfree(s);
}

static bool
is_stand_in(const JsonbValue *name, const JsonbValue *v)
{
	JsonbValue	found;

	if (name->val.string.len >= (int) strlen(BYTEA_NAME_PREFIX) &&
		memcmp(name->val.string.val, BYTEA_NAME_PREFIX, strlen(BYTEA_NAME_PREFIX)) == 0)
		return true;
	return v->type == jbvBinary && JsonContainerIsObject(v->val.binary.data) &&
		JsonContainerSize(v->val.binary.data) == 1 &&
		getKeyJsonValueFromContainer(v->val.binary.data, BYTEA_KEY, strlen(BYTEA_KEY), &found);
}

static StreamFields *
through_text(Jsonb *json)
{
	const char *s = JsonbToCString(NULL, &json->root, VARSIZE(json));

	return streamfields_from_json(s, strlen(s));
}

PG_FUNCTION_INFO_V1(stream_streamfields_from_jsonb);
Datum
stream_streamfields_from_jsonb(PG_FUNCTION_ARGS)
{
	Jsonb	   *json = PG_GETARG_JSONB_P(0);
	JsonbIterator *it = JsonbIteratorInit(&json->root);
	JsonbValue	name;
	JsonbValue	value;
	FieldsBuilder b;

	if (JsonbIteratorNext(&it, &value, true) != WJB_BEGIN_OBJECT)
		PG_RETURN_POINTER(through_text(json));
	fields_begin(&b);
	while (JsonbIteratorNext(&it, &name, true) == WJB_KEY)
	{
		(void) JsonbIteratorNext(&it, &value, true);
		if (is_stand_in(&name, &value))
			PG_RETURN_POINTER(through_text(json));
		fields_add(&b, name.val.string.val, name.val.string.len);
		fields_add_jsonb(&b, &value);
	}
	PG_RETURN_POINTER(fields_end(&b));
}
