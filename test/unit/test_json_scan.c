/*
 * test_json_scan.c
 *	  The strict reader's strings, which it scans eight bytes at a time.
 */
#include "unit.h"
#include "json_scan.h"

/* A string of `len` filler bytes, with `c` at position `at`.  The block has no spare byte. */
static void
check_string(size_t len, size_t at, int c, int filler)
{
	char	   *quoted = malloc(len + 2);
	JsonSpan	json = {quoted, len + 2};
	JsonSpan	value;
	bool		valid = c >= ' ' && c != '\\';

	memset(quoted, filler, len + 2);
	quoted[0] = quoted[len + 1] = '"';
	quoted[1 + at] = (char) c;
	if (CHECK_EQ(json_read_value(&json, &value, 0), valid) && valid)
		CHECK_EQ(value.len, (c == '"' ? at : len) + 2);

	json = (JsonSpan) {quoted, len + 1};
	CHECK_EQ(json_read_value(&json, &value, 0), c == '"');
	free(quoted);
}

int
main(void)
{
	static const int fillers[] = {' ', '!', '#', ']', 'a', 0x80, 0xA2, 0xDC, 0xFF};

	unit_begin("json_scan");
	for (size_t f = 0; f < sizeof(fillers) / sizeof(fillers[0]); f++)
		for (size_t len = 1; len <= 18; len++)
			for (size_t at = 0; at < len; at++)
				for (int c = 0; c < 256; c++)
					check_string(len, at, c, fillers[f]);
	return unit_end();
}
