/*
 * resp.h
 *	  Incremental parser for Redis requests: RESP arrays of bulk strings, and inline commands.
 *
 * The parser allocates nothing and never changes its input.  resp_scan finds the end of a
 * command, resuming where the last call stopped; resp_split then locates its arguments.  So the
 * caller allocates only for bytes that have arrived, whatever lengths a client announces.
 */
#ifndef STREAM_WIRE_RESP_H
#define STREAM_WIRE_RESP_H

#include <stddef.h>
#include <stdint.h>

#define RESP_INLINE_MAX		((size_t) 64 * 1024)
#define RESP_HEADER_MAX		23	/* type, 20 characters, CR LF */

typedef struct RespLimits
{
	uint32_t	args;			/* including the command's name */
	uint32_t	bytes;			/* of the whole command as sent */
} RespLimits;

#define RESP_LIMITS_LOGGED_IN	((RespLimits) {16 * 1024 * 1024, 1023 * 1024 * 1024})

/* Not zero-terminated. */
typedef struct RespArg
{
	const char *data;
	uint32_t	len;
} RespArg;

typedef enum RespStatus
{
	RESP_INCOMPLETE,
	RESP_COMPLETE,
	RESP_MALFORMED				/* reply "-ERR Protocol error: " and the error, then close */
} RespStatus;

/* Zero it before each command. */
typedef struct RespParser
{
	uint32_t	size;			/* bytes scanned; when complete, the size of the command */
	uint32_t	argc;			/* 0 for an empty line or array, which gets no reply */
	uint32_t	scanned_args;
	bool		is_inline;
	const char *error;			/* a constant string */
} RespParser;

/* input begins with the command.  It may move and grow between calls. */
extern RespStatus resp_scan(RespParser *parser, const char *input, size_t len, RespLimits limits);

/*
 * Fill argv[0 .. argc) for a complete command.  The arguments point into input, or for an inline
 * command into scratch, which needs parser->size bytes and is otherwise unused.
 */
extern void resp_split(const RespParser *parser, const char *input, RespArg *argv, char *scratch);

/* Compare with an upper-case keyword, ignoring ASCII case. */
extern bool resp_arg_is(RespArg arg, const char *keyword);

/* Parse an integer as Redis does: no plus sign, spaces or leading zeros. */
extern bool resp_arg_int(RespArg arg, int64_t *value);

/* Write a line such as "$12\r\n" into RESP_HEADER_MAX bytes, and return its length. */
extern size_t resp_write_header(char *out, char type, int64_t value);

#endif							/* STREAM_WIRE_RESP_H */
