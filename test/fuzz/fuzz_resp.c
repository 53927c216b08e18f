/*
 * fuzz_resp.c
 *	  The RESP parser stays within its input and limits, and its verdict does not depend on how
 *	  the bytes arrive.  The arguments also go to the integer parser and the glob matcher.
 *
 * Input: the size of the pieces in one byte, then what a client sends.
 */
#include <stdlib.h>
#include <string.h>

#include "wire/glob.h"
#include "wire/resp.h"

extern int	LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MUST(cond) \
	do { if (!(cond)) abort(); } while (0)

static const RespLimits limits = {20, 300};

/* Each call gets an exact copy, so that the sanitizer sees a read past what has arrived. */
static RespStatus
scan_in_pieces(RespParser *parser, const char *input, size_t size, size_t piece)
{
	RespStatus	status = RESP_INCOMPLETE;
	size_t		len = 0;

	while (status == RESP_INCOMPLETE && len < size)
	{
		char	   *copy;

		len = len + piece < size ? len + piece : size;
		copy = malloc(len);
		MUST(copy != NULL);
		status = resp_scan(parser, memcpy(copy, input, len), len, limits);
		free(copy);
	}
	/* a header may be read before it is found to exceed the limit */
	MUST(status != RESP_INCOMPLETE || len < limits.bytes + RESP_HEADER_MAX);
	return status;
}

static void
check_integer(RespArg arg)
{
	char		line[RESP_HEADER_MAX];
	int64_t		value;

	if (resp_arg_int(arg, &value))
		MUST(resp_write_header(line, ':', value) == arg.len + 3 &&
			 memcmp(line + 1, arg.data, arg.len) == 0);
}

static void
check_arguments(const RespParser *parser, const char *input)
{
	RespArg    *argv = malloc(parser->argc * sizeof(RespArg));
	char	   *scratch = calloc(parser->size, 1);
	const char *base = parser->is_inline ? scratch : input;

	MUST(argv != NULL && scratch != NULL);
	resp_split(parser, input, argv, scratch);
	for (uint32_t i = 0; i < parser->argc; i++)
	{
		MUST(argv[i].data >= base && argv[i].data + argv[i].len <= base + parser->size);
		check_integer(argv[i]);
		MUST(glob_matches((RespArg) {"*", 1}, argv[i]));
		(void) glob_matches(argv[0], argv[i]);
	}
	free(argv);
	free(scratch);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	for (size_t at = 1; at < size;)
	{
		const char *input = (const char *) data + at;
		RespParser	whole = {0};
		RespParser	pieces = {0};
		RespStatus	status = resp_scan(&whole, input, size - at, limits);

		MUST(scan_in_pieces(&pieces, input, size - at, (size_t) data[0] + 1) == status);
		MUST(whole.error == pieces.error);
		if (status != RESP_COMPLETE)
			break;
		MUST(whole.size == pieces.size && whole.argc == pieces.argc);
		MUST(whole.size > 0 && whole.size <= limits.bytes && whole.argc <= limits.args);
		if (whole.argc > 0)
			check_arguments(&whole, input);
		at += whole.size;
	}
	return 0;
}
