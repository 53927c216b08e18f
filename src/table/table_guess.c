/*
 * table_guess.c
 *	  The column type that a value suggests, for IMPORT FOREIGN SCHEMA.
 *
 * A guess must hold later values too.  So every number is numeric, since an integer column would
 * round 12.5, and a timestamp needs a zone, since its meaning would depend on the session.
 */
#include "postgres.h"

#include <ctype.h>

#include "catalog/pg_type.h"
#include "utils/datetime.h"

#include "engine/json_scan.h"
#include "table/table.h"
#include "types/packed.h"

#define NUMBER_BYTES_MAX	1000
#define EXPONENT_BYTES_MAX	4	/* longer ones are more likely hashes, such as 12e45678 */

static bool
is_number(const LpValue *v)
{
	if (v->len > NUMBER_BYTES_MAX || !json_is_number(v->str, v->len))
		return false;
	for (size_t i = 0; i + 1 + EXPONENT_BYTES_MAX < v->len; i++)
		if (v->str[i] == 'e' || v->str[i] == 'E')
			return false;
	return true;
}

/* Consumes one of the separators, if any are given, and a number in a range; else returns -1. */
static int
read_part(const char **s, const char *separators, int digits, int max)
{
	const char *p = *s;
	int			n = 0;

	if (separators != NULL && (*p == '\0' || strchr(separators, *p++) == NULL))
		return -1;
	for (; digits > 0 && isdigit((unsigned char) *p); digits--)
		n = n * 10 + (*p++ - '0');
	if (digits > 0 || n > max)
		return -1;
	*s = p;
	return n;
}

/* ISO 8601 with a zone, and no finer than microseconds. */
static bool
is_timestamp(const char *s)
{
	int			year = read_part(&s, NULL, 4, 9999);
	int			month = read_part(&s, "-", 2, MONTHS_PER_YEAR);
	int			day = read_part(&s, "-", 2, 31);

	if (year < 1 || month < 1 || day < 1 || day > day_tab[isleap(year)][month - 1] ||
		read_part(&s, "T ", 2, 23) < 0 || read_part(&s, ":", 2, 59) < 0)
		return false;
	if (read_part(&s, ":", 2, 59) >= 0 && read_part(&s, ".", 1, 9) >= 0)
	{
		s += Min(strspn(s, "0123456789"), 5);
		s += strspn(s, "0");
	}
	if (read_part(&s, "+-", 2, MAX_TZDISP_HOUR) < 0)
		return strcmp(s, "Z") == 0;
	if (read_part(&s, NULL, 2, 59) < 0 && read_part(&s, ":", 2, 59) >= 0)
		(void) read_part(&s, ":", 2, 59);
	return *s == '\0';
}

Oid
guess_type(const LpValue *v)
{
	char		s[MAXDATELEN] = {0};

	if (is_number(v))
		return NUMERICOID;
	if (value_is_nested(v))
		return JSONBOID;
	if (v->len >= sizeof(s) || !fields_is_text(v))
		return TEXTOID;
	memcpy(s, v->str, v->len);
	if (strcmp(s, "true") == 0 || strcmp(s, "false") == 0 || strcmp(s, "t") == 0 ||
		strcmp(s, "f") == 0)
		return BOOLOID;
	return is_timestamp(s) ? TIMESTAMPTZOID : TEXTOID;
}
