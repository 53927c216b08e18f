/*
 * fuzz_json_scan.c
 *	  The JSON scanner stays within any input, and finds any string embedded in a document.
 *
 * Input: the length of the path in one byte, the path, then the text.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "json_guess.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MUST(cond) \
	do { if (!(cond)) abort(); } while (0)

static void
expect(const char *doc, const char *path, const char *value)
{
	JsonSpan	span = {doc, strlen(doc)};

	MUST(json_find_path(&span, path, strlen(path)) == (value != NULL));
	MUST(value == NULL || (span.len == strlen(value) && memcmp(span.str, value, span.len) == 0));
}

static void
find_embedded(const char *text, size_t len)
{
	char		s[256] = {0};
	char		doc[1024];

	for (size_t i = 0, n = 0; i < len && n + 2 < sizeof(s); i++)
	{
		if (text[i] == '"' || text[i] == '\\')
			s[n++] = '\\';
		s[n++] = text[i];
	}
	MUST(snprintf(doc, sizeof(doc),
				  "{\"a\":0,\"_%s\":[\"%s\"], \"a\" : [null,{\"b\":\"%s\"}, -1.5 ,[]]}",
				  s, s, s) > 0);
	expect(doc, "a.1.b", s);
	expect(doc, "a.2", "-1.5");
	expect(doc, "a.3", "[]");
	expect(doc, "a.0", NULL);
	expect(doc, "a.1.b.0", NULL);
	expect(doc, "a.3.0", NULL);
	expect(doc, "a.4", NULL);
	expect(doc, "a.b", NULL);
	expect(doc, "b", NULL);
}

/* An accepted value lies within the input, and a string or container needs its last byte. */
static void
read_strictly(JsonSpan input)
{
	JsonSpan	rest = input;
	JsonSpan	value;
	JsonSpan	cut;

	if (!json_read_value(&rest, &value, 8))
		return;
	MUST(value.str >= input.str && value.len > 0 && value.str + value.len == rest.str);
	MUST(rest.str + rest.len == input.str + input.len);
	MUST(memchr(value.str, '\\', value.len) == NULL && memchr(value.str, 0, value.len) == NULL);
	cut = (JsonSpan) {value.str, value.len - 1};
	MUST(json_is_number(value.str, value.len) || !json_read_value(&cut, &value, 8));
}

static JsonSpan
unescaped(JsonSpan text, bool stays_json)
{
	char	   *out = malloc(text.len);

	MUST(out != NULL);
	return json_unescape(text, stays_json, out);
}

static bool
same(JsonSpan a, JsonSpan b)
{
	return a.len == b.len && memcmp(a.str, b.str, a.len) == 0;
}

/* Respelling a value keeps it valid and keeps its characters, and a second time changes nothing. */
static void
respell(JsonSpan input)
{
	JsonSpan	lenient = input;
	JsonSpan	value;
	JsonSpan	copies[4];
	unsigned	found = 0;

	if (!json_scan_value(&input, &value, 8, &found))
		return;
	MUST(((found & JSON_HAS_ESCAPE) != 0) == (memchr(value.str, '\\', value.len) != NULL));
	MUST(!json_at_end(&input) || same(json_skip_item(&lenient), value));
	copies[0] = unescaped(value, true);
	copies[1] = unescaped(copies[0], true);
	copies[2] = unescaped(value, false);
	copies[3] = unescaped(copies[0], false);
	MUST(same(copies[0], copies[1]) && same(copies[2], copies[3]));
	input = copies[0];
	found = 0;
	MUST(json_scan_value(&input, &value, 8, &found) && input.len == 0);
	MUST((found & JSON_HAS_WIDE_ESCAPE) == 0);
	for (int i = 0; i < 4; i++)
		free((char *) copies[i].str);
}

/* Whether a valid number fits into a numeric, by the C library. */
static bool
fits_numeric(const char *number)
{
	const char *point = strchr(number, '.');
	const char *e = strpbrk(number, "eE");
	double		exponent = e != NULL ? strtod(e + 1, NULL) : 0;
	size_t		integer = strspn(number + (number[0] == '-'), "0123456789");
	size_t		fraction = point != NULL ? strspn(point + 1, "0123456789") : 0;

	return (double) integer + exponent <= JSON_INTEGER_DIGITS_MAX &&
		(double) fraction - exponent <= JSON_FRACTION_DIGITS_MAX;
}

static JsonGuess
guess_between(const char *before, const char *value, const char *after)
{
	char		doc[512];

	MUST(snprintf(doc, sizeof(doc), "%s%s%s", before, value, after) > 0);
	return json_guess((JsonSpan) {doc, strlen(doc)});
}

/* A number must fit, also in an array, but not in a string. */
static void
guess_type(JsonSpan input)
{
	JsonGuess	guess = json_guess(input);
	char		number[256] = {0};

	if (!json_is_number(input.str, input.len))
		MUST(guess != JSON_GUESS_NUMBER);
	else if (input.len < sizeof(number))
	{
		bool		fits = fits_numeric(memcpy(number, input.str, input.len));

		MUST(guess == (fits ? JSON_GUESS_NUMBER : JSON_GUESS_NONE));
		MUST((guess_between("[\"\\\\\", 1, ", number, "]") == JSON_GUESS_NESTED) == fits);
		MUST(guess_between("[\"\\\"", number, "\"]") == JSON_GUESS_NESTED);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 0 && data[0] < size)
	{
		const char *path = (const char *) data + 1;
		JsonSpan text = {path + data[0], size - 1 - data[0]};
		JsonSpan	found = text;

		if (json_find_path(&found, path, data[0]))
			MUST(found.str > text.str && found.str + found.len <= text.str + text.len);
		if (json_is_number(text.str, text.len))
			MUST(text.str[text.len - 1] >= '0' && text.str[text.len - 1] <= '9');
		read_strictly(text);
		respell(text);
		guess_type(text);
		find_embedded(text.str, text.len);
	}
	return 0;
}
