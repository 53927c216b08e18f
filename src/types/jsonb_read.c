/*
 * jsonb_read.c
 *	  From JSON text straight to stored jsonb.  See jsonb_direct.h.
 */
#include "types/jsonb_direct.h"

#include "utils/fmgrprotos.h"

#include "types/decimal.h"

static pg_noinline bool
write_escaped(JsonbWriter *w, JsonSpan s, unsigned found)
{
	char	   *buffer;

	if (needs_conversion(found))
		return false;
	buffer = palloc(s.len);
	jsonb_write_string(w, buffer, json_unescape(s, false, buffer).len);
	pfree(buffer);
	return true;
}

static inline bool
write_string(JsonbWriter *w, JsonSpan s, unsigned found)
{
	if (unlikely(found != 0))
		return write_escaped(w, s, found);
	jsonb_write_string(w, s.str, s.len);
	return true;
}

/* The number must not be extreme, so that numeric_in cannot fail. */
static pg_noinline void
write_long_number(JsonbWriter *w, JsonSpan number)
{
	char	   *s = pnstrdup(number.str, number.len);
	Datum		value = DirectFunctionCall3(numeric_in, CStringGetDatum(s),
											ObjectIdGetDatum(InvalidOid), Int32GetDatum(-1));

	jsonb_write_numeric(w, (Numeric) DatumGetPointer(value));
	pfree(DatumGetPointer(value));
	pfree(s);
}

static inline bool
write_scalar(JsonbWriter *w, JsonSpan *json)
{
	int32		buffer[DECIMAL_NUMERIC_BYTES / sizeof(int32)];
	unsigned	found = 0;
	JsonSpan	value;
	int64		digits;
	int			scale;

	if (!json_scan_value(json, &value, 0, &found) || (found & JSON_HAS_EXTREME_NUMBER) != 0)
		return false;
	if (value.str[0] == '"')
		return write_string(w, (JsonSpan) {value.str + 1, value.len - 2}, found);
	if (value.str[0] == 't' || value.str[0] == 'f')
		jsonb_write_bool(w, value.str[0] == 't');
	else if (value.str[0] == 'n')
		jsonb_write_null(w);
	else if (decimal_parse(value.str, value.len, &digits, &scale))
		jsonb_write_numeric(w, decimal_to_numeric(buffer, digits, scale));
	else
		write_long_number(w, value);
	return true;
}

/* Writes the object or array at the start of *json, if it nests at most `depth` levels. */
static bool
write_container(JsonbWriter *w, JsonSpan *json, int depth)
{
	JsonbMark	mark = jsonb_open(w);
	bool		object = json->str[0] == '{';
	char		closing = object ? '}' : ']';

	if (depth == 0)
		return false;
	*json = (JsonSpan) {json->str + 1, json->len - 1};
	for (bool more = !json_accept(json, closing); more;)
	{
		JsonSpan	name;
		unsigned	found = 0;

		if (object && (!json_scan_name(json, &name, &found) || !write_string(w, name, found)))
			return false;
		if (json_at_container(json) ? !write_container(w, json, depth - 1) : !write_scalar(w, json))
			return false;
		more = json_accept(json, ',');
		if (!more && !json_accept(json, closing))
			return false;
	}
	if (object)
		return jsonb_try_close_object(w, mark);
	jsonb_close_array(w, mark);
	return true;
}

bool
jsonb_write_json(JsonbWriter *w, JsonSpan json)
{
	return (json_at_container(&json) ? write_container(w, &json, SIMPLE_DEPTH)
			: write_scalar(w, &json)) && json_at_end(&json);
}

Jsonb *
jsonb_of_text(JsonSpan json)
{
	JsonbWriter w;

	if (json.len > DIRECT_BYTES_MAX || !json_at_container(&json))
		return NULL;
	jsonb_writer_init(&w, JSONB_BYTES_MAX, NULL);
	if (jsonb_write_json(&w, json))
		return jsonb_writer_finish(&w);
	jsonb_writer_free(&w);
	return NULL;
}
