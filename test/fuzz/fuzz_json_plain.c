/*
 * fuzz_json_plain.c
 *	  Plain members are packed as the strict reader and lp_str_write would pack them.
 *
 * Each input is used as the text of an object's members, and as the choices that generate such a
 * text.  Both buffers are allocated to the byte, and the text is cut and the room varied, so that
 * the sanitizers see every access past either end.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "json_plain.h"
#include "listpack.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MUST(cond) \
	do { if (!(cond)) abort(); } while (0)
#define COUNT(array)	(sizeof(array) / sizeof((array)[0]))

#define TEXT_MAX	4096
#define AMPLE		(2 * TEXT_MAX)

/* Reads a member in the general way, which must need neither decoding nor the marker. */
static size_t
pack_member(JsonSpan *json, JsonSpan *name, uint8_t *to)
{
	JsonSpan	value;
	unsigned	found = 0;
	size_t		bytes;

	MUST(json_scan_name(json, name, &found) && json_scan_value(json, &value, 0, &found));
	MUST(found == 0 && value.str[0] != 'n');
	if (value.str[0] == '"')
	{
		value = (JsonSpan) {value.str + 1, value.len - 2};
		MUST(!looks_like_json(value.str, value.len));
	}
	bytes = lp_str_write(to, name->str, name->len);
	return bytes + lp_str_write(to + bytes, value.str, value.len);
}

/* Returns the number of plain members at the start of the text. */
static int
compare(const char *source, size_t len, size_t room)
{
	static uint8_t expected[AMPLE];
	char	   *in = malloc(len);
	uint8_t    *out = malloc(room);
	uint8_t    *to = out;
	JsonSpan	fast = {in, len};
	JsonSpan	general = {in, len};
	NameSet		names = {0};
	size_t		bytes = 0;
	bool		at_end;

	MUST(in != NULL && out != NULL);
	memcpy(in, source, len);
	at_end = json_pack_plain(&fast, &names, &to, out + room);
	for (int i = 0; i < names.n; i++)
	{
		JsonSpan	name;

		bytes += pack_member(&general, &name, expected + bytes);
		MUST(name.str == names.names[i].str && name.len == names.names[i].len);
		for (int k = 0; k < i; k++)
			MUST(name.len != names.names[k].len ||
				 memcmp(name.str, names.names[k].str, name.len) != 0);
		MUST((at_end && i == names.n - 1) || json_accept(&general, ','));
	}
	MUST(fast.str == general.str && fast.len == general.len);
	MUST(!at_end || (names.n > 0 && json_accept(&general, '}')));
	MUST(to == out + bytes && memcmp(out, expected, bytes) == 0);
	free(in);
	free(out);
	return names.n;
}

static char *
put(char *to, const char *s)
{
	while (*s != '\0')
		*to++ = *s++;
	return to;
}

static char *
put_run(char *to, int c, size_t n)
{
	return (char *) memset(to, c, n) + n;
}

/* Four bytes choose a member: its spacing, the lengths of its name and value, and its kind. */
static size_t
generate(const uint8_t *data, size_t size, char *source)
{
	static const char *const literals[] = {
		"0", "00", "01", "-1", "127", "128", "4096", "0.5", "1.", "1.50", "1e5", "1.5e3", ".5",
		"true", "false", "null", "tru", "truer", "[1]", "{}", "\"12\"", "\"-7\"", "\"true\"",
		"\"{\"", "\"a\\\"b\"", "\"a\tb\"", "\"\xc3\xa9\"", "\"1-2\"", "9223372036854775808"
	};
	char	   *to = source;

	for (; size >= 4 && to - source < TEXT_MAX - 200; data += 4, size -= 4)
	{
		to = put(put_run(to, ' ', data[0] & 1), "\"");
		to = put_run(to, 'A' + data[0] / 8, data[1] % 68);
		to = put_run(put(to, "\":"), ' ', data[0] >> 1 & 1);
		if (data[3] < 100)
			to = put(put_run(put(to, "\""), 'v', data[2] % 68), "\"");
		else if (data[3] < 130)
			to = put_run(to, '9', 1 + data[2] % 21);
		else if (data[3] < 160)
			to = put_run(put(put_run(to, '7', 1 + data[3] % 20), "."), '3', data[2] % 21);
		else
			to = put(to, literals[data[2] % COUNT(literals)]);
		to = put(to, data[3] % 16 == 15 ? "}" : ",");
	}
	return (size_t) (to - source);
}

/* Every end of both buffers, around members of the greatest and least plain size. */
static void
sweep_ends(void)
{
	static const uint8_t members[] = {
		3, 63, 63, 0, 11, 15, 15, 0, 16, 1, 0, 0, 24, 1, 17, 100, 32, 1, 15, 140, 40, 1, 14, 160
	};
	char		source[TEXT_MAX] = {0};
	size_t		len = generate(members, sizeof(members), source);

	memset(&source[len], ' ', 32);
	len += 32;
	MUST(compare(source, len, AMPLE) == sizeof(members) / 4);
	for (size_t n = 0; n <= len; n++)
	{
		(void) compare(source, n, AMPLE);
		(void) compare(source, len, n);
	}
}

/* An object with more members than the set holds. */
static void
fill_names(void)
{
	uint8_t		members[4 * (NAME_SET_MAX + 8)] = {0};
	char		source[TEXT_MAX] = {0};

	for (size_t i = 0; i < sizeof(members) / 4; i++)
	{
		members[4 * i] = (uint8_t) (i % 16 * 8);
		members[4 * i + 1] = (uint8_t) (1 + i / 16);
	}
	MUST(compare(source, generate(members, sizeof(members), source), AMPLE) == NAME_SET_MAX);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char		source[TEXT_MAX] = {0};
	size_t		len;

	/* libFuzzer always starts with the empty input. */
	if (size == 0)
	{
		sweep_ends();
		fill_names();
	}
	if (size < 4 || size > TEXT_MAX)
		return 0;
	(void) compare((const char *) data, size, AMPLE);
	len = generate(data + 4, size - 4, source);
	(void) compare(source, len, AMPLE);
	(void) compare(source, len - data[0] % (len + 1), 2 * (size_t) data[1]);
	if (len > 0)
		source[data[2] % len] = (char) data[3];

	(void) compare(source, len, AMPLE);
	return 0;
}
