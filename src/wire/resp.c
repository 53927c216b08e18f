/*
 * resp.c
 *	  Incremental parser for Redis requests.
 */
#include "resp.h"

#include <string.h>

static RespStatus
malformed(RespParser *parser, const char *error)
{
	parser->error = error;
	return RESP_MALFORMED;
}

bool
resp_arg_int(RespArg arg, int64_t *value)
{
	bool		negative = arg.len > 0 && arg.data[0] == '-';
	uint64_t	limit = (uint64_t) INT64_MAX + negative;
	uint64_t	magnitude = 0;

	if (arg.len == (uint32_t) negative || (arg.data[negative] == '0' && arg.len > 1))
		return false;
	for (uint32_t i = negative; i < arg.len; i++)
	{
		unsigned	digit = (unsigned) (unsigned char) arg.data[i] - '0';

		if (digit > 9 || magnitude > (limit - digit) / 10)
			return false;
		magnitude = magnitude * 10 + digit;
	}
	*value = negative ? -(int64_t) (magnitude - 1) - 1 : (int64_t) magnitude;
	return true;
}

bool
resp_arg_is(RespArg arg, const char *keyword)
{
	for (uint32_t i = 0; i < arg.len; i++)
	{
		int			c = (unsigned char) arg.data[i];

		if (c >= 'a' && c <= 'z')
			c -= 'a' - 'A';
		if (keyword[i] == '\0' || c != keyword[i])
			return false;
	}
	return keyword[arg.len] == '\0';
}

size_t
resp_write_header(char *out, char type, int64_t value)
{
	char		digits[20] = {0};
	uint64_t	magnitude = value < 0 ? -(uint64_t) value : (uint64_t) value;
	size_t		ndigits = 0;
	size_t		len = 0;

	out[len++] = type;
	if (value < 0)
		out[len++] = '-';

	/* Most numbers have one or two digits, and need no loop. */
	for (; magnitude >= 100; magnitude /= 10)
		digits[ndigits++] = (char) ('0' + magnitude % 10);
	if (magnitude >= 10)
		out[len++] = (char) ('0' + magnitude / 10);
	out[len++] = (char) ('0' + magnitude % 10);
	while (ndigits > 0)
		out[len++] = digits[--ndigits];
	out[len++] = '\r';
	out[len++] = '\n';
	return len;
}

static RespStatus
read_long_header(const char *input, size_t len, size_t *at, int64_t *value)
{
	size_t		start = *at + 1;
	size_t		end = start;

	while (end < len && input[end] != '\r')
	{
		if (++end - *at > RESP_HEADER_MAX - 2)
			return RESP_MALFORMED;
	}
	if (end + 1 >= len)
		return RESP_INCOMPLETE;
	if (input[end + 1] != '\n' ||
		!resp_arg_int((RespArg) {input + start, (uint32_t) (end - start)}, value))
		return RESP_MALFORMED;
	*at = end + 2;
	return RESP_COMPLETE;
}

/* Read the line "*n" or "$n" at *at, and move past it.  Most have one or two digits. */
static inline RespStatus
read_header(const char *input, size_t len, size_t *at, int64_t *value)
{
	const unsigned char *digit = (const unsigned char *) input + *at + 1;
	unsigned	number;

	if (len - *at < sizeof("$12\r\n") - 1 || (number = *digit++ - '0') > 9)
		return read_long_header(input, len, at, value);
	if (number > 0 && *digit >= '0' && *digit <= '9')
		number = number * 10 + (*digit++ - '0');
	if (digit[0] != '\r' || digit[1] != '\n')
		return read_long_header(input, len, at, value);
	*at = (size_t) ((const char *) digit + 2 - input);
	*value = number;
	return RESP_COMPLETE;
}

static RespStatus
scan_array(RespParser *parser, const char *input, size_t len, RespLimits limits)
{
	size_t		at = parser->size;
	int64_t		count;
	RespStatus	status;

	if (at == 0)
	{
		status = read_header(input, len, &at, &count);
		if (status == RESP_INCOMPLETE)
			return status;
		if (status == RESP_MALFORMED || count > limits.args)
			return malformed(parser, "invalid multibulk length");
		parser->argc = count > 0 ? (uint32_t) count : 0;
		parser->size = (uint32_t) at;
	}
	while (parser->scanned_args < parser->argc)
	{
		if (at == len)
			return RESP_INCOMPLETE;
		if (input[at] != '$')
			return malformed(parser, "expected '$'");
		status = read_header(input, len, &at, &count);
		if (status == RESP_INCOMPLETE)
			return status;
		if (status == RESP_MALFORMED || count < 0 || at + (uint64_t) count + 2 > limits.bytes)
			return malformed(parser, "invalid bulk length");
		at += (size_t) count + 2;
		if (at > len)
			return RESP_INCOMPLETE;
		if (input[at - 2] != '\r' || input[at - 1] != '\n')
			return malformed(parser, "expected CRLF after a bulk string");
		parser->size = (uint32_t) at;
		parser->scanned_args++;
	}
	return RESP_COMPLETE;
}

static bool
is_blank(char c)
{
	return c == ' ' || (c >= '\t' && c <= '\r');
}

static int
hex_value(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	if ((c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F'))
		return (c | 0x20) - 'a' + 10;
	return -1;
}

/* Decode what follows a backslash in double quotes.  At least one byte is left. */
static char
read_escape(const char **at, const char *end)
{
	static const char letters[] = "nrtba";
	static const char controls[] = "\n\r\t\b\a";
	char		c = *(*at)++;
	const char *letter = memchr(letters, c, sizeof(letters) - 1);

	if (letter != NULL)
		return controls[letter - letters];
	if (c == 'x' && end - *at >= 2 && hex_value((*at)[0]) >= 0 && hex_value((*at)[1]) >= 0)
	{
		c = (char) (hex_value((*at)[0]) * 16 + hex_value((*at)[1]));
		*at += 2;
	}
	return c;
}

/* Unquote one word into out, if that is not NULL.  Returns its length, or -1 for bad quotes. */
static int
read_word(const char **at, const char *end, char *out)
{
	char		quote = 0;
	int			len = 0;

	while (*at < end && (quote != 0 || !is_blank(**at)))
	{
		char		c = *(*at)++;

		if (quote == 0 && (c == '"' || c == '\''))
		{
			quote = c;
			continue;
		}
		if (quote != 0 && c == quote)
			return *at == end || is_blank(**at) ? len : -1;
		if (c == '\\' && *at < end && quote == '"')
			c = read_escape(at, end);
		else if (c == '\\' && *at < end && quote == '\'' && **at == '\'')
			c = *(*at)++;
		if (out != NULL)
			out[len] = c;
		len++;
	}
	return quote == 0 ? len : -1;
}

/* Count the words of a line, and store them if argv is not NULL.  -1 for bad quotes. */
static int
split_line(const char *at, const char *end, RespArg *argv, char *scratch)
{
	for (int count = 0;; count++)
	{
		int			len;

		while (at < end && is_blank(*at))
			at++;
		if (at == end)
			return count;
		len = read_word(&at, end, scratch);
		if (len < 0)
			return -1;
		if (argv != NULL)
		{
			argv[count] = (RespArg) {scratch, (uint32_t) len};
			scratch += len;
		}
	}
}

static RespStatus
scan_inline(RespParser *parser, const char *input, size_t len, RespLimits limits)
{
	size_t		limit = limits.bytes < RESP_INLINE_MAX ? limits.bytes : RESP_INLINE_MAX;
	size_t		usable = len < limit ? len : limit;
	const char *newline = memchr(input + parser->size, '\n', usable - parser->size);
	int			count;

	parser->is_inline = true;
	if (newline == NULL)
	{
		parser->size = (uint32_t) usable;
		return usable == limit ? malformed(parser, "too big inline request") : RESP_INCOMPLETE;
	}
	count = split_line(input, newline, NULL, NULL);
	if (count < 0)
		return malformed(parser, "unbalanced quotes in request");
	if ((uint32_t) count > limits.args)
		return malformed(parser, "too many arguments in inline request");
	parser->argc = (uint32_t) count;
	parser->size = (uint32_t) (newline - input) + 1;
	return RESP_COMPLETE;
}

RespStatus
resp_scan(RespParser *parser, const char *input, size_t len, RespLimits limits)
{
	if (len == 0)
		return RESP_INCOMPLETE;
	if (input[0] == '*')
		return scan_array(parser, input, len, limits);
	return scan_inline(parser, input, len, limits);
}

void
resp_split(const RespParser *parser, const char *input, RespArg *argv, char *scratch)
{
	const char *at = input;

	if (parser->is_inline)
	{
		(void) split_line(input, input + parser->size - 1, argv, scratch);
		return;
	}
	while (*at != '\r')
		at++;
	at += 2;
	for (uint32_t i = 0; i < parser->argc; i++)
	{
		uint32_t	len = 0;

		for (at++; *at != '\r'; at++)
			len = len * 10 + (uint32_t) (*at - '0');
		argv[i] = (RespArg) {at + 2, len};
		at += len + 4;
	}
}
