/*
 * test_json_scan.c
 *	  The strict reader's strings, which it scans eight bytes at a time, and their hashes.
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

/* The expected hashes are Python's with PYTHONHASHSEED=0, which is SipHash-1-3 without a secret. */
static void
check_hash(const char *escaped, uint64_t expected)
{
	JsonSpan text = {escaped, strlen(escaped)};

	CHECK(json_hash_string(text, &(SipSecret) {0}) == expected);
	CHECK(json_hash_string(text, &(SipSecret) {{1, 0}}) != expected);
	CHECK(json_hash_string(text, &(SipSecret) {{0, 1}}) != expected);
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
	check_hash("a", UINT64_C(0x407448d2b89b1813));
	check_hash("abcdefgh", UINT64_C(0x3f7b849c0b8e35ea));
	check_hash("The quick \\u0062rown fox", UINT64_C(0x975e410714568333));
	return unit_end();
}
