/*
 * test_resp.c
 *	  The RESP parser and glob patterns.
 */
#include "unit.h"

#include "wire/glob.h"
#include "wire/resp.h"

#define ARGS_MAX	12
#define WIRE_MAX	2048

static RespArg
arg_of(const char *s)
{
	return (RespArg) {s, (uint32_t) strlen(s)};
}

/* The arguments joined by "|", or the error, or "..." if incomplete. */
static const char *
parse(const char *input, RespLimits limits)
{
	static char result[WIRE_MAX];
	char		scratch[WIRE_MAX];
	RespArg		argv[ARGS_MAX];
	RespParser	parser = {0};
	RespStatus	status = resp_scan(&parser, input, strlen(input), limits);
	size_t		len = 0;

	if (status != RESP_COMPLETE)
		return status == RESP_MALFORMED ? parser.error : "...";
	resp_split(&parser, input, argv, scratch);
	for (uint32_t i = 0; i < parser.argc; i++)
	{
		memcpy(result + len, argv[i].data, argv[i].len);
		len += argv[i].len;
		result[len++] = '|';
	}
	result[len] = '\0';
	return result;
}

static void
test_examples(void)
{
	static const char *const cases[][2] = {
		{"*2\r\n$4\r\nECHO\r\n$4\r\na\r\nb\r\nPING", "ECHO|a\r\nb|"},
		{"*1\r\n$0\r\n\r\n", "|"},
		{"*0\r\n", ""},
		{"*-1\r\n", ""},
		{"\r\n", ""},
		{"PING\n", "PING|"},
		{"  a \t b\r\nc\r\n", "a|b|"},
		{"a \"b c\" 'd e' \"\"\r\n", "a|b c|d e||"},
		{"\"\\x41\\n\\\"\\q\\x4\" 'it\\'s \\n' x\"y z\"\r\n", "A\n\"qx4|it's \\n|xy z|"},
		{"\"open\r\n", "unbalanced quotes in request"},
		{"'a'b\r\n", "unbalanced quotes in request"},
		{"\"a\\\n", "unbalanced quotes in request"},
		{"1 2 3 4 5 6 7 8 9 10 11\r\n", "too many arguments in inline request"},
		{"*10\r\n", "..."},
		{"*11\r\n", "invalid multibulk length"},
		{"*\r\n", "invalid multibulk length"},
		{"*01\r\n", "invalid multibulk length"},
		{"*1\rx", "invalid multibulk length"},
		{"*1111111111111111111111111", "invalid multibulk length"},
		{"*1\r\n:1\r\n", "expected '$'"},
		{"*1\r\n$-1\r\n", "invalid bulk length"},
		{"*1\r\n$01\r\na\r\n", "invalid bulk length"},
		{"*1\r\n$1a\r\na\r\n", "invalid bulk length"},
		{"*1\r\n$1\rxa\r\n", "invalid bulk length"},
		{"*1\r\n$9223372036854775807\r\n", "invalid bulk length"},
		{"*1\r\n$16370\r\n", "..."},
		{"*1\r\n$16371\r\n", "invalid bulk length"},
		{"*1\r\n$1\r\nabc", "expected CRLF after a bulk string"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		CHECK_STR(parse(cases[i][0], (RespLimits) {10, 16 * 1024}), cases[i][1]);
	CHECK_STR(parse("1234567\n", (RespLimits) {1, 8}), "1234567|");
	CHECK_STR(parse("12345678", (RespLimits) {1, 8}), "too big inline request");
}

/* A random command is complete exactly at its last byte, however it arrives. */
static void
test_round_trip(void)
{
	char		wire[WIRE_MAX];
	RespArg		sent[ARGS_MAX];
	RespArg		got[ARGS_MAX];
	uint32_t	argc = (uint32_t) unit_between(1, ARGS_MAX);
	size_t		size = resp_write_header(wire, '*', argc);
	RespParser	parser = {0};

	for (uint32_t i = 0; i < argc; i++)
	{
		sent[i].len = (uint32_t) unit_below(120);
		size += resp_write_header(wire + size, '$', sent[i].len);
		sent[i].data = wire + size;
		for (uint32_t k = 0; k < sent[i].len; k++)
			wire[size++] = "\r\n$*1\0\xff"[unit_below(7)];
		wire[size++] = '\r';
		wire[size++] = '\n';
	}
	for (size_t len = 0; len < size; len += unit_between(1, 20))
		CHECK_EQ(resp_scan(&parser, wire, len, RESP_LIMITS_LOGGED_IN), RESP_INCOMPLETE);
	CHECK_EQ(resp_scan(&parser, wire, size, RESP_LIMITS_LOGGED_IN), RESP_COMPLETE);
	CHECK_EQ(parser.size, size);
	if (!CHECK_EQ(parser.argc, argc))
		return;
	resp_split(&parser, wire, got, NULL);
	for (uint32_t i = 0; i < argc; i++)
		CHECK(got[i].data == sent[i].data && got[i].len == sent[i].len);
}

static void
test_integers(void)
{
	static const char *const invalid[] = {
		"", "-", "-0", "00", "+1", " 1", "1 ", "1.0", "9223372036854775808", "-9223372036854775809"
	};
	static const int64_t valid[] = {0, 1, -1, 10, INT64_MAX, INT64_MIN};
	int64_t		value;

	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		CHECK(!resp_arg_int(arg_of(invalid[i]), &value));
	for (size_t i = 0; i < sizeof(valid) / sizeof(valid[0]); i++)
	{
		char		line[RESP_HEADER_MAX];
		size_t		len = resp_write_header(line, ':', valid[i]);

		CHECK(resp_arg_int((RespArg) {line + 1, (uint32_t) len - 3}, &value) && value == valid[i]);
	}
	CHECK(resp_arg_is(arg_of("xAdd"), "XADD"));
	CHECK(!resp_arg_is(arg_of("XAD"), "XADD"));
	CHECK(!resp_arg_is((RespArg) {"XADD\0", 5}, "XADD"));
}

static void
test_globs(void)
{
	/* pattern, a subject that matches, one that does not */
	static const char *const cases[][3] = {
		{"a*", "a", "ba"}, {"*a*b", "xaxbab", "xaxba"}, {"a?c", "abc", "ac"},
		{"[ab]", "b", "c"}, {"[^ab]", "c", "a"}, {"[c-a]x", "bx", "dx"}, {"[\\]]", "]", "\\"},
		{"\\*", "*", "a"}, {"a\\", "a\\", "a"}, {"[ab", "a", "["}, {"", "", "a"},
		{"*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*a*b", "aaaaaaaaaaaaaaaab",
		"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		CHECK(glob_matches(arg_of(cases[i][0]), arg_of(cases[i][1])));
		CHECK(!glob_matches(arg_of(cases[i][0]), arg_of(cases[i][2])));
	}
}

int
main(void)
{
	unit_begin("resp");
	test_examples();
	for (int i = 0; i < unit_scale(2000); i++)
		test_round_trip();
	test_integers();
	test_globs();
	return unit_end();
}
