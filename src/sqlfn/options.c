/*
 * options.c
 *	  Options as the members of a jsonb object: reading and writing them.
 */
#include "sqlfn/options.h"

#include <ctype.h>

#include "catalog/pg_type.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/json.h"
#include "utils/numeric.h"
#include "utils/timestamp.h"

#include "types/duration.h"

extern Datum stream_streampos_in(PG_FUNCTION_ARGS);

#define DURATION	"a duration with a unit, such as \"30s\" or \"5min\""

/* --- reading --- */

pg_noreturn static void refuse_value(const char *name, const JsonbValue *v, const char *expected);

static void
refuse_value(const char *name, const JsonbValue *v, const char *expected)
{
	Jsonb	   *value = JsonbValueToJsonb(unconstify(JsonbValue *, v));
	const char *shown = JsonbToCString(NULL, &value->root, 0);

	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("option \"%s\" must be %s", name, expected),
			 errdetail("The value is %.*s.",
					   pg_mbcliplen(shown, (int) strlen(shown), 200), shown)));
}

Options
arg_options(FunctionCallInfo fcinfo, int n)
{
	Datum		json = PG_ARGISNULL(n) ? DirectFunctionCall1(jsonb_in, CStringGetDatum("{}")) :
		PG_GETARG_DATUM(n);
	Options		o = {.json = DatumGetJsonbP(json)};

	if (!JB_ROOT_IS_OBJECT(o.json))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("options must be a JSON object"),
				 errhint("If the driver encodes JSON itself, pass an object, not its text.")));
	return o;
}

static char *
string_of(const JsonbValue *v)
{
	return pnstrdup(v->val.string.val, v->val.string.len);
}

static char *
comma_separated(const List *names)
{
	StringInfoData list;
	const ListCell *cell;

	initStringInfo(&list);
	foreach(cell, names)
	{
		appendStringInfo(&list, "%s%s", list.len > 0 ? ", " : "", strVal(lfirst(cell)));
	}
	return list.data;
}

void
options_end(const Options *o)
{
	JsonbIterator *it = JsonbIteratorInit(&o->json->root);
	JsonbIteratorToken token;
	JsonbValue	v;

	while ((token = JsonbIteratorNext(&it, &v, true)) != WJB_DONE)
		if (token == WJB_KEY && !list_member(o->known, makeString(string_of(&v))))
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("unrecognized option \"%s\"", string_of(&v)),
					 errhint("Valid options are %s.", comma_separated(o->known))));
}

/* NULL: it is not given. */
static const JsonbValue *
find(Options *o, const char *name)
{
	const JsonbValue *v = getKeyJsonValueFromContainer(&o->json->root, name, (int) strlen(name),
													   NULL);

	o->known = lappend(o->known, makeString(pstrdup(name)));
	o->given += v != NULL;
	return v;
}

static bool
has_value(const JsonbValue *v)
{
	return v != NULL && v->type != jbvNull;
}

/* Call the input function of a type.  It holds no resources, so its error can be replaced. */
static Datum
parse(PGFunction input, const char *s, const char *name, const JsonbValue *v, const char *expected)
{
	MemoryContext context = CurrentMemoryContext;
	volatile Datum result = 0;

	PG_TRY();
	{
		result = DirectFunctionCall3(input, CStringGetDatum(s), ObjectIdGetDatum(InvalidOid),
									 Int32GetDatum(-1));
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(context);
		if (ERRCODE_TO_CATEGORY(geterrcode()) != ERRCODE_DATA_EXCEPTION)
			PG_RE_THROW();
		FlushErrorState();
		refuse_value(name, v, expected);
	}
	PG_END_TRY();
	return result;
}

static Datum
parse_string(PGFunction input, const char *name, const JsonbValue *v, const char *expected)
{
	if (v->type != jbvString)
		refuse_value(name, v, expected);
	return parse(input, string_of(v), name, v, expected);
}

OptInt
option_int(Options *o, const char *name, int64 reset)
{
	const JsonbValue *v = find(o, name);
	Datum		value;

	if (!has_value(v))
		return (OptInt) {v != NULL, v != NULL ? reset : 0};
	if (v->type != jbvNumeric)
		refuse_value(name, v, "an integer");
	value = parse(int8in, numeric_normalize(v->val.numeric), name, v, "an integer");
	return (OptInt) {true, DatumGetInt64(value)};
}

/* Zero is refused, since it could mean either nothing or no limit. */
OptInt
option_limit(Options *o, const char *name, int64 max)
{
	const JsonbValue *v = find(o, name);
	const char *expected;
	int64		value = 0;

	if (!has_value(v))
		return (OptInt) {v != NULL, 0};
	expected = psprintf("an integer from 1 to " INT64_FORMAT ", or null", max);
	if (v->type == jbvNumeric)
		value = DatumGetInt64(parse(int8in, numeric_normalize(v->val.numeric), name, v, expected));
	if (value < 1 || value > max)
		refuse_value(name, v, expected);
	return (OptInt) {true, value};
}

OptInt
option_fraction(Options *o, const char *name, int64 one)
{
	static const char expected[] = "a number from 0 to 1";
	const JsonbValue *v = find(o, name);
	double		value = -1;

	if (!has_value(v))
		return (OptInt) {v != NULL, 0};
	if (v->type == jbvNumeric)
		value = DatumGetFloat8(parse(float8in, numeric_normalize(v->val.numeric), name, v,
									 expected));
	if (value < 0 || value > 1)
		refuse_value(name, v, expected);
	return (OptInt) {true, (int64) (value * (double) one + 0.5)};
}

OptInt
option_bool(Options *o, const char *name, bool reset)
{
	const JsonbValue *v = find(o, name);

	if (has_value(v) && v->type != jbvBool)
		refuse_value(name, v, "true or false");
	return (OptInt) {v != NULL, has_value(v) ? v->val.boolean : reset};
}

const char *
option_text(Options *o, const char *name, const char *reset)
{
	const JsonbValue *v = find(o, name);

	if (!has_value(v))
		return v != NULL ? reset : NULL;
	if (v->type != jbvString)
		refuse_value(name, v, "a string");
	return string_of(v);
}

/* The server takes a bare number for seconds, and Redis for milliseconds. */
static bool
ends_with_unit(const char *s)
{
	size_t		end = strlen(s);

	while (end > 0 && isspace((unsigned char) s[end - 1]))
		end--;
	if (end > 0 && isalpha((unsigned char) s[end - 1]))
		return true;
	while (end > 0 && strchr("0123456789.", s[end - 1]) != NULL)
		end--;
	return end > 0 && s[end - 1] == ':';
}

static const char *
skip_spaces(const char *s)
{
	return s + strspn(s, " \t\n\r");
}

static bool
is_iso_duration(const char *s)
{
	return s[0] == 'P';
}

/* The next number in s, and its end.  NULL: there is none. */
static const char *
next_number(const char *s, const char **end)
{
	s += strcspn(s, "0123456789");
	*end = s + strspn(s, "0123456789.:");
	return *s != '\0' ? s : NULL;
}

static bool
is_clock_time(const char *number, const char *end)
{
	return number != NULL && memchr(number, ':', end - number) != NULL;
}

/*
 * The server reads "1,5h" as 1 day 5 hours, and "1-2 days" as 14 months.  A number needs a unit,
 * unless it is a time such as 1:30, or the days before one.
 */
static bool
all_numbers_have_units(const char *s)
{
	const char *end;

	for (const char *number = next_number(s, &end); number != NULL; number = next_number(end, &end))
	{
		const char *after = skip_spaces(end);

		if (!is_clock_time(number, end) && !isalpha((unsigned char) *after) &&
			!is_clock_time(after, after + strspn(after, "0123456789:")))
			return false;
	}
	return true;
}

/* "M" means minutes to the server, and months to many other programs. */
static bool
has_unit_capital_m(const char *s)
{
	const char *end = s;

	while (next_number(end, &end) != NULL)
		if (skip_spaces(end)[0] == 'M' && !isalpha((unsigned char) skip_spaces(end)[1]))
			return true;
	return false;
}

static const Interval *
interval_of(const char *name, const JsonbValue *v)
{
	const Interval *span = DatumGetIntervalP(parse_string(interval_in, name, v, DURATION));
	const char *s = string_of(v);

	if (!ends_with_unit(s) || !(is_iso_duration(s) || all_numbers_have_units(s)))
		refuse_value(name, v, DURATION);
	return span;
}

const Interval *
option_interval(Options *o, const char *name)
{
	static const Interval zero = {0};
	const JsonbValue *v = find(o, name);
	const Interval *span;

	if (!has_value(v))
		return v != NULL ? &zero : NULL;
	span = interval_of(name, v);
	if (!is_iso_duration(string_of(v)) && has_unit_capital_m(string_of(v)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("unit \"M\" of option \"%s\" is ambiguous", name),
				 errhint("Write \"months\" or \"min\".")));
	return span;
}

OptInt
option_ms(Options *o, const char *name, int64 reset)
{
	const JsonbValue *v = find(o, name);

	if (!has_value(v))
		return (OptInt) {v != NULL, v != NULL ? reset : 0};
	return (OptInt) {true, duration_ms(interval_of(name, v), name)};
}

bool
option_ms_list(Options *o, const char *name, int64 **ms, int *n)
{
	const JsonbValue *v = find(o, name);

	*ms = NULL;
	*n = 0;
	if (!has_value(v))
		return v != NULL;
	if (v->type != jbvBinary || !JsonContainerIsArray(v->val.binary.data))
		refuse_value(name, v, "an array of durations, such as [\"1s\", \"1min\"]");
	*n = (int) JsonContainerSize(v->val.binary.data);
	*ms = palloc(*n * sizeof(int64));
	for (int i = 0; i < *n; i++)
	{
		const JsonbValue *element = getIthJsonbValueFromContainer(v->val.binary.data, i);

		(*ms)[i] = duration_ms(interval_of(name, element), name);
	}
	return true;
}

OptInt
option_time(Options *o, const char *name)
{
	static const char expected[] = "a time, such as \"2030-01-01T00:00:00Z\"";
	const JsonbValue *v = find(o, name);
	TimestampTz at;

	if (!has_value(v))
		return (OptInt) {v != NULL, 0};
	at = DatumGetTimestampTz(parse_string(timestamptz_in, name, v, expected));
	if (TIMESTAMP_NOT_FINITE(at))
		refuse_value(name, v, expected);
	return (OptInt) {true, Max((int64) ms_from_timestamptz(at), 1)};
}

/* Is it YYYY, YYYY-MM or YYYYMMDD?  Each is also a valid id, from the first day of 1970. */
static bool
looks_like_date(const char *s)
{
	size_t		digits = strspn(s, "0123456789");
	long		date = strtol(s, NULL, 10);

	if (digits == 4 && s[4] == '\0')
		date = date * 10000 + 101;
	else if (digits == 4 && s[4] == '-' && strspn(s + 5, "0123456789") == 2 && s[7] == '\0')
		date = date * 10000 + strtol(s + 5, NULL, 10) * 100 + 1;
	else if (digits != 8 || s[8] != '\0')
		return false;
	return date / 10000 >= 2001 && date / 10000 < 2100 && date / 100 % 100 >= 1 &&
		date / 100 % 100 <= MONTHS_PER_YEAR && date % 100 >= 1 && date % 100 <= 31;
}

/* Is it a Unix time in seconds between 2001 and 2033? */
static bool
looks_like_seconds(const char *s)
{
	return s[0] == '1' && strspn(s, "0123456789") == 10 && s[10] == '\0';
}

const StreamPos *
option_position(Options *o, const char *name)
{
	const JsonbValue *v = find(o, name);

	if (!has_value(v))
		return NULL;
	if (v->type == jbvString && looks_like_date(string_of(v)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("option \"%s\" could be a date or an id", name),
				 errdetail("The value is \"%s\".", string_of(v)),
				 errhint("Write a date as YYYY-MM-DD, or an id with a leading 0.")));
	if (v->type == jbvString && looks_like_seconds(string_of(v)))
		ereport(WARNING,
				(errmsg("option \"%s\" is an id from January 1970", name),
				 errdetail("An id counts milliseconds, not seconds."),
				 errhint("For a Unix time in seconds, append 000.")));
	return DatumGetStreamPosP(parse_string(stream_streampos_in, name, v,
										   "a string with an id, a time or \"$\""));
}

/* --- writing --- */

static JsonbValue
json_string(const char *s, size_t len)
{
	JsonbValue	v = {.type = jbvString};

	v.val.string.val = pnstrdup(s, len);
	v.val.string.len = (int) len;
	return v;
}

static void
put_name(JsonbInState *out, const char *name)
{
	JsonbValue	key = json_string(name, strlen(name));

	pushJsonbValue(out, WJB_KEY, &key);
}

static void
put(JsonbInState *out, const char *name, JsonbValue value)
{
	put_name(out, name);
	pushJsonbValue(out, WJB_VALUE, &value);
}

static JsonbValue
json_duration(int64 ms)
{
	char		buf[DURATION_TEXT_SIZE];
	const char *s = duration_text(ms, buf);

	return json_string(s, strlen(s));
}

void
options_begin(JsonbInState *out)
{
	*out = (JsonbInState) {0};
	pushJsonbValue(out, WJB_BEGIN_OBJECT, NULL);
}

void
put_int_option(JsonbInState *out, const char *name, int64 value, int64 reset)
{
	if (value != reset)
		put(out, name, (JsonbValue) {.type = jbvNumeric, .val.numeric = int64_to_numeric(value)});
}

void
put_fraction_option(JsonbInState *out, const char *name, int64 value, int64 one)
{
	Datum		number = DirectFunctionCall1(float8_numeric,
											 Float8GetDatum((double) value / (double) one));

	if (value != 0)
		put(out, name, (JsonbValue) {.type = jbvNumeric, .val.numeric = DatumGetNumeric(number)});
}

void
put_bool_option(JsonbInState *out, const char *name, bool value, bool reset)
{
	if (value != reset)
		put(out, name, (JsonbValue) {.type = jbvBool, .val.boolean = value});
}

void
put_ms_option(JsonbInState *out, const char *name, int64 ms, int64 reset)
{
	if (ms != reset)
		put(out, name, json_duration(ms));
}

void
put_time_option(JsonbInState *out, const char *name, int64 ms)
{
	static const int utc = 0;
	const char *s;

	if (ms == 0)
		return;
	s = JsonEncodeDateTime(NULL, TimestampTzGetDatum(timestamptz_from_ms(ms)), TIMESTAMPTZOID,
						   &utc);
	put(out, name, json_string(s, strlen(s)));
}

void
put_text_option(JsonbInState *out, const char *name, const char *s, size_t len)
{
	if (len > 0)
		put(out, name, json_string(s, len));
}

void
put_ms_list_option(JsonbInState *out, const char *name, const uint32 *ms, uint32 n)
{
	if (n == 0)
		return;
	put_name(out, name);
	pushJsonbValue(out, WJB_BEGIN_ARRAY, NULL);
	for (uint32 i = 0; i < n; i++)
	{
		JsonbValue	element = json_duration(ms[i]);

		pushJsonbValue(out, WJB_ELEM, &element);
	}
	pushJsonbValue(out, WJB_END_ARRAY, NULL);
}

Datum
options_datum(JsonbInState *out)
{
	pushJsonbValue(out, WJB_END_OBJECT, NULL);
	return JsonbPGetDatum(JsonbValueToJsonb(out->result));
}
