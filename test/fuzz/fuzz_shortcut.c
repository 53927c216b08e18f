/*
 * fuzz_shortcut.c
 *	  The shortcuts for column types stay within their buffers, and agree with the C library and the
 *	  server's JSON parser.  sql/table_shortcuts.sql and sql/jsonb_direct.sql compare them with the
 *	  server itself.
 */
#include "types/shortcut.h"

#include <math.h>
#include <time.h>

#include "catalog/pg_type.h"
#include "utils/date.h"
#include "utils/datetime.h"
#include "utils/uuid.h"

#include "invariant.h"
#include "types/decimal.h"
#include "types/jsonb_direct.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define UNIX_DAYS	(POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE)

/* --- what the shortcuts need from a server, beyond libpgcommon --- */

const int	day_tab[2][13] = {
	{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31},
	{31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}
};

int
date2j(int year, int month, int day)
{
	struct tm	tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};

	return (int) (timegm(&tm) / SECS_PER_DAY) + UNIX_EPOCH_JDATE;
}

Numeric
int64_to_numeric(int64 val)
{
	return decimal_to_numeric(palloc(DECIMAL_NUMERIC_BYTES), val, 0);
}

Datum
numeric_in(PG_FUNCTION_ARGS)
{
	abort();
}

/* It is called only for numeric_in.  Here a long number is its text. */
Datum
DirectFunctionCall3Coll(PGFunction function, Oid collation, Datum digits, Datum type, Datum typmod)
{
	size_t		len = strlen(DatumGetCString(digits));
	char	   *number = palloc(VARHDRSZ + len);

	SET_VARSIZE(number, VARHDRSZ + len);
	memcpy(VARDATA(number), DatumGetCString(digits), len);
	return PointerGetDatum(number);
}

int
GetDatabaseEncoding(void)
{
	return PG_UTF8;
}

bool
fields_is_text(const LpValue *v)
{
	return memchr(v->str, 0, v->len) == NULL;
}

void
strm_assertion_failed(const char *condition, const char *file, int line)
{
	fprintf(stderr, "%s:%d: %s\n", file, line, condition);
	abort();
}

/* --- checks of an accepted value against its text --- */

/* The first len bytes must spell these seconds since 2000, with T or a space before the time. */
static void
check_printed(const char *s, size_t len, int64 seconds)
{
	time_t		t = seconds + (int64) UNIX_DAYS * SECS_PER_DAY;
	const struct tm *tm = gmtime(&t);
	char		printed[80];

	snprintf(printed, sizeof(printed), "%04d-%02d-%02d%c%02d:%02d", tm->tm_year + 1900,
			 tm->tm_mon + 1, tm->tm_mday, s[10] == 'T' ? 'T' : ' ', tm->tm_hour, tm->tm_min);
	StrmAssert(strncmp(s, printed, len) == 0);
}

static void
check_time(const char *s, TimestampTz time)
{
	const char *zone = strpbrk(s + 16, "Z+-");
	int64		offset = 0;
	int64		unit = USECS_PER_HOUR;

	StrmAssert(zone != NULL);
	for (const char *p = zone + 1; *p != '\0'; p += p[2] == ':' ? 3 : 2, unit /= 60)
		offset += unit * (10 * (p[0] - '0') + p[1] - '0');
	time += *zone == '-' ? -offset : offset;
	if (s[16] == ':')
		time -= llround(strtod(s + 17, NULL) * 1e6);
	StrmAssert(time % USECS_PER_MINUTE == 0);
	check_printed(s, 16, time / USECS_PER_SEC);
}

static void
check_uuid(const char *s, const pg_uuid_t *uuid)
{
	for (int i = 0; i < UUID_LEN; i++, s += s[2] == '-' ? 3 : 2)
	{
		char		hex[3];

		snprintf(hex, sizeof(hex), "%02x", uuid->data[i]);
		StrmAssert(pg_strncasecmp(s, hex, 2) == 0);
	}
	StrmAssert(*s == '\0');
}

static void
check_scalar(Oid type, int32 typmod, const uint8 *elem, const char *s)
{
	Shortcut	shortcut;
	Datum		value;

	shortcut_init(&shortcut, type, typmod, false);
	if (!shortcut_scalar(&shortcut, elem))
		return;
	value = shortcut.value;
	if (type == DATEOID)
		check_printed(s, strlen(s), (int64) DatumGetDateADT(value) * SECS_PER_DAY);
	else if (type == UUIDOID)
		check_uuid(s, DatumGetUUIDP(value));
	else if (type == FLOAT8OID)
		StrmAssert(DatumGetFloat8(value) == strtod(s, NULL));
	else if (type == NUMERICOID)
		StrmAssert(fabs(strtod(s, NULL)) < 1e8);
	else
	{
		char	   *copy = DatumGetPointer(value);

		StrmAssert(VARSIZE(copy) == VARHDRSZ + strlen(s) && VARSIZE(copy) <= (Size) typmod);
		StrmAssert(memcmp(VARDATA(copy), s, strlen(s)) == 0);
		if (copy != (char *) shortcut.buffer)
			pfree(copy);
	}
}

/* What the server's parser makes of a text.  It allocates each token, which we free. */
typedef struct Parsed
{
	JsonbWriter writer;
	JsonbMark	open[SIMPLE_DEPTH];
	int			depth;
} Parsed;

static JsonActionResult
on_start(void *state)
{
	Parsed	   *p = state;

	APPEND(p->open, p->depth, SIMPLE_DEPTH) = jsonb_open(&p->writer);
	JSON_ACTION_DONE;
}

static JsonActionResult
on_object_end(void *state)
{
	Parsed	   *p = state;
	bool		distinct = jsonb_try_close_object(&p->writer, p->open[--p->depth]);

	StrmAssert(distinct);
	JSON_ACTION_DONE;
}

static JsonActionResult
on_array_end(void *state)
{
	Parsed	   *p = state;

	jsonb_close_array(&p->writer, p->open[--p->depth]);
	JSON_ACTION_DONE;
}

static JsonActionResult
on_name(void *state, char *name, bool isnull)
{
	jsonb_write_string(&((Parsed *) state)->writer, name, strlen(name));
	pfree(name);
	JSON_ACTION_DONE;
}

static JsonActionResult
on_scalar(void *state, char *token, JsonTokenType type)
{
	JsonbWriter *w = &((Parsed *) state)->writer;

	if (type == JSON_TOKEN_STRING)
		jsonb_write_string(w, token, strlen(token));
	else if (type == JSON_TOKEN_NULL)
		jsonb_write_null(w);
	else if (type != JSON_TOKEN_NUMBER)
		jsonb_write_bool(w, type == JSON_TOKEN_TRUE);
	else
	{
		int64		digits;
		int			scale;
		void	   *number = decimal_parse(token, strlen(token), &digits, &scale) ?
			(void *) decimal_to_numeric(palloc(DECIMAL_NUMERIC_BYTES), digits, scale) :
			DatumGetPointer(DirectFunctionCall3(numeric_in, CStringGetDatum(token), 0, 0));

		jsonb_write_numeric(w, number);
		pfree(number);
	}
	pfree(token);
	JSON_ACTION_DONE;
}

static Jsonb *
parse_as_server(const LpValue *v)
{
	Parsed		parsed = {0};
	JsonSemAction actions = {
		.semstate = &parsed, .object_start = on_start, .array_start = on_start,
		.object_end = on_object_end, .array_end = on_array_end, .object_field_start = on_name,
		.scalar = on_scalar
	};
	JsonLexContext *lex = JsonLexer(v->str, v->len);
	JsonParseErrorType result;

	jsonb_writer_init(&parsed.writer, JSONB_BYTES_MAX, NULL);
	result = pg_parse_json(lex, &actions);
	StrmAssert(result == JSON_SUCCESS);
	pfree(lex->strval->data);
	pfree(lex->strval);
	pfree(lex);
	return jsonb_writer_finish(&parsed.writer);
}

static void
check_same(const void *a, const void *b)
{
	StrmAssert(VARSIZE(a) == VARSIZE(b) && memcmp(a, b, VARSIZE(a)) == 0);
}

/* The server must read the same value, whatever earlier ones have left in the buffers. */
static void
check_jsonb(const LpValue *v)
{
	static Shortcut used;
	Jsonb	   *direct = jsonb_of_text((JsonSpan) {v->str, v->len});
	Jsonb	   *expected;

	if (used.typmod == 0)
		shortcut_init(&used, JSONBOID, -1, false);
	if (shortcut_jsonb(&used, v))
		check_same(DatumGetPointer(used.value), direct);
	if (direct == NULL)
		return;
	expected = parse_as_server(v);
	check_same(direct, expected);
	pfree(expected);
	pfree(direct);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	LpValue		v = {.str = (const char *) data, .len = size};
	uint8	   *elem = palloc(lp_str_size(data, size));
	char	   *s = pnstrdup(v.str, size);
	TimestampTz time;

	(void) lp_str_write(elem, data, size);
	check_scalar(DATEOID, -1, elem, s);
	check_scalar(UUIDOID, -1, elem, s);
	check_scalar(FLOAT8OID, -1, elem, s);
	check_scalar(NUMERICOID, VARHDRSZ + (10 << 16 | 2), elem, s);
	check_scalar(VARCHAROID, VARHDRSZ + 100, elem, s);
	if (shortcut_time(&v, &time))
		check_time(s, time);
	check_jsonb(&v);
	pfree(s);
	pfree(elem);
	return 0;
}
