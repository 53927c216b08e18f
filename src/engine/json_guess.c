/*
 * json_guess.c
 *	  Which JSON type, besides a string, a text without a recorded type can be read as.
 */
#include "json_guess.h"

#include <string.h>

static bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static int64_t
count_digits(const char **p, const char *end)
{
	const char *start = *p;

	while (*p < end && is_digit(**p))
		(*p)++;
	return *p - start;
}

/* Reads an exponent, if there is one.  Its value stops growing once it is beyond all limits. */
static int64_t
read_exponent(const char **p, const char *end)
{
	int64_t		exponent = 0;
	bool		negative = false;

	if (*p == end || (**p != 'e' && **p != 'E'))
		return 0;
	(*p)++;
	if (*p < end && (**p == '-' || **p == '+'))
		negative = *(*p)++ == '-';
	for (; *p < end && is_digit(**p); (*p)++)
		if (exponent <= JSON_INTEGER_DIGITS_MAX)
			exponent = exponent * 10 + (**p - '0');
	return negative ? -exponent : exponent;
}

/* Reads the number whose first digit is at *p. */
static bool
number_fits(const char **p, const char *end)
{
	int64_t		integer = count_digits(p, end);
	int64_t		fraction = 0;
	int64_t		exponent;

	if (*p < end && **p == '.')
	{
		(*p)++;
		fraction = count_digits(p, end);
	}
	exponent = read_exponent(p, end);
	return integer + exponent <= JSON_INTEGER_DIGITS_MAX &&
		fraction - exponent <= JSON_FRACTION_DIGITS_MAX;
}

bool
json_numbers_fit(JsonSpan json)
{
	const char *end = json.str + json.len;
	bool		quoted = false;

	for (const char *p = json.str; p < end;)
	{
		if (quoted || !is_digit(*p))
		{
			quoted ^= *p == '"';
			p += *p == '\\' && p + 1 < end ? 2 : 1;
		}
		else if (!number_fits(&p, end))
			return false;
	}
	return true;
}

static bool
is_word(JsonSpan value, const char *word)
{
	return value.len == strlen(word) && memcmp(value.str, word, value.len) == 0;
}

JsonGuess
json_guess(JsonSpan value)
{
	if (value.len > 0 && (value.str[0] == '{' || value.str[0] == '['))
		return json_numbers_fit(value) ? JSON_GUESS_NESTED : JSON_GUESS_NONE;
	if (json_is_number(value.str, value.len))
		return json_numbers_fit(value) ? JSON_GUESS_NUMBER : JSON_GUESS_NONE;
	if (is_word(value, "true") || is_word(value, "t") ||
		is_word(value, "false") || is_word(value, "f"))
		return JSON_GUESS_BOOLEAN;
	return is_word(value, "null") ? JSON_GUESS_NULL : JSON_GUESS_NONE;
}
