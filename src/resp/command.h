/*
 * command.h
 *	  The commands of the Redis port: their table, their arguments and their handlers.
 *
 * A handler parses its arguments, calls src/api and appends one reply.  If it raises an error,
 * the session rolls back, discards the partial reply and answers with the error.
 */
#ifndef STREAM_RESP_COMMAND_H
#define STREAM_RESP_COMMAND_H

#include "api/api.h"
#include "resp/session.h"

#define REDIS_VERSION	"8.8.0"

/* Longer durations are cut to this many milliseconds, which time arithmetic can hold. */
#define DURATION_MAX_MS	INT64CONST(1000000000000000)

typedef struct RespCall RespCall;

#define CMD_LOCAL		0x01	/* involves no stream, and needs no transaction */
#define CMD_WRITE		0x02
#define CMD_BLOCKS		0x04
#define CMD_BATCHED		0x08	/* may share a transaction with the rest of its pipeline */
#define CMD_UNQUEUED	0x10	/* runs at once inside MULTI */
#define CMD_CONTAINER	0x20	/* its subcommands follow it in the table */
#define CMD_HIDDEN		0x40	/* only exists to be refused */
#define CMD_SHARED		0x80	/* is short enough to share one with other clients */
#define CMD_DELIVERS	0x100	/* its rollback leaves a trace: a failed attempt */
#define CMD_RELEASES	0x200	/* its commit may release entries that wait for their order key */
#define CMD_SIDE_WRITE	0x400	/* changes the side key that its first argument names */

/* How a command reports a missing stream or group. */
typedef enum MissingStyle
{
	MISSING_KEY,				/* "no such key", or "No such consumer group" */
	MISSING_XGROUP,
	MISSING_EITHER,				/* "No such key or consumer group" */
	MISSING_XREADGROUP
} MissingStyle;

typedef struct RespCommand
{
	const char *name;			/* upper case; a subcommand is "XGROUP|CREATE" */
	void		(*run) (RespCall *call);
	int			arity;			/* including the name; -n: at least n */
	int			flags;
	int			first_key;		/* argument positions; 0: none, -1: the last argument */
	int			last_key;
	const char *summary;
	MissingStyle missing;
} RespCommand;

struct RespCall
{
	RespSession *session;
	const RespCommand *command; /* NULL: unknown */
	const RespArg *argv;
	int			argc;
	bool		in_exec;
	bool		in_steps;		/* DEL or FLUSHDB is out of memory, and commits as it goes */
	const Blocking *waiting;	/* how to sleep, within resp_session_wait */
	GroupRef	subject;		/* the stream and group that an error would concern */
	RespOutcome outcome;		/* RESP_NEED_INPUT unless the handler sets another */
	StringInfoData rewritten;	/* with RESP_BLOCKED: the command to repeat, if it differs */
};

/* --- commands.c --- */

/* Split a complete command and look it up.  Allocates in the current memory context. */
extern void call_init(RespCall *call, RespSession *session, const RespParser *parser,
					  const char *input);

extern char *command_name(const RespCommand *command);	/* in lower case */

/* Is the command known, and the number of arguments right? */
extern bool call_is_valid(const RespCall *call);
pg_noreturn extern void fail_invalid(const RespCall *call);
pg_noreturn extern void fail_arity(const RespCall *call);

/* Does a valid command write to a stream that is past its deadline?  Sets *key if so. */
extern bool call_meets_deadline(const RespCall *call, KeyArg *key);

extern void call_report(const RespCall *call);

/* Run a valid command, in a transaction unless it is CMD_LOCAL. */
extern void call_run(RespCall *call);

/* Run it as one of several statements of a transaction. */
extern void call_run_statement(RespCall *call);

/* The same in a subtransaction.  An error becomes the command's reply, unless it escapes. */
extern void call_run_guarded(RespCall *call,
							 bool (*escapes) (const RespCall *call, const ErrorData *error));

/* --- args.c: these raise Redis' errors --- */

static inline bool
call_is(const RespCall *call, int i, const char *keyword)
{
	return resp_arg_is(call->argv[i], keyword);
}

/* The same for an option that is followed by at least `values` arguments. */
static inline bool
call_option(const RespCall *call, int i, const char *keyword, int values)
{
	return values < call->argc - i && call_is(call, i, keyword);
}

/* An argument, shortened and zero-terminated, for an error message. */
extern char *call_shown(const RespCall *call, int i);

extern bool call_can_exist(const RespCall *call, int i);	/* is it a valid name for a stream? */
extern KeyArg call_key(const RespCall *call, int i);
extern NameArg call_name(const RespCall *call, int i, const char *what);
extern GroupRef call_group(RespCall *call, int i);	/* a key and a group; sets subject */
extern RespArg call_pattern(const RespCall *call, int i);

/* A NULL message stands for "value is not an integer or out of range". */
extern int64 call_int(const RespCall *call, int i, const char *message);
extern int64 call_int_min(const RespCall *call, int i, int64 min, const char *message);

extern bool call_try_id(const RespCall *call, int i, StreamId *id);
extern StreamId call_id(const RespCall *call, int i);
extern StreamId call_bound(const RespCall *call, int i, bool is_end);	/* of a range */
extern StreamIds *call_try_ids(const RespCall *call, int first, int count); /* NULL: invalid */
extern StreamIds *call_ids(const RespCall *call, int first, int count);
extern bool call_refs(const RespCall *call, int i, Refs *refs);

/* "[KEEPREF|DELREF|ACKED] IDS n id ..." from argument i to the end. */
extern StreamIds *call_id_list(const RespCall *call, int i, Refs *refs);

/* --- errors.c --- */

/* Raise an error whose reply is this text, which begins with a code such as "ERR". */
pg_noreturn extern void fail(const char *format,...) pg_attribute_printf(1, 2);
pg_noreturn extern void fail_syntax(void);
pg_noreturn extern void fail_id(void);
pg_noreturn extern void fail_type(void);
pg_noreturn extern void fail_subcommand_syntax(const RespCall *call);

/* Reply with an error that was caught, and log it if it is the server's fault. */
extern void reply_caught(RespCall *call, const ErrorData *error);

/* --- block.c --- */

/* How a read with this BLOCK argument (0: forever) waits; NULL if it does not. */
extern const Blocking *block_begin(RespCall *call, int64 timeout, Blocking *storage);

/* For such a read that found nothing: sets RESP_BLOCKED, unless its deadline has passed. */
extern bool block_continue(RespCall *call);

/* --- handlers --- */

typedef void RespHandler(RespCall *call);

/* cmd_entries.c */
extern RespHandler cmd_xadd, cmd_xcfgset, cmd_xdel, cmd_xdelex, cmd_xlen, cmd_xrange, cmd_xrevrange,
cmd_xsetid, cmd_xtrim;

/* cmd_read.c */
extern RespHandler cmd_xread, cmd_xreadgroup;
extern bool xreadgroup_is_small(const RespCall *call);

/* The argument positions of a read, and its COUNT.  Unlike the command, this raises no error. */
typedef struct ReadOutline
{
	int			group;			/* 0: none */
	int			first_key;
	int			nkeys;			/* 0: the syntax is wrong */
	int64_t		count;
} ReadOutline;

extern ReadOutline read_outline(const RespCall *call);

/* cmd_pending.c */
extern RespHandler cmd_xack, cmd_xackdel, cmd_xautoclaim, cmd_xclaim, cmd_xnack, cmd_xpending;

/* cmd_xgroup.c */
extern RespHandler cmd_xgroup_create, cmd_xgroup_createconsumer, cmd_xgroup_delconsumer,
cmd_xgroup_destroy, cmd_xgroup_setid;

/* cmd_xinfo.c */
extern RespHandler cmd_xinfo_consumers, cmd_xinfo_groups, cmd_xinfo_stream;

/* cmd_keys.c */
extern RespHandler cmd_dbsize, cmd_del, cmd_exists, cmd_flushdb, cmd_keys, cmd_memory_usage,
cmd_object_encoding, cmd_other_type, cmd_rename, cmd_renamenx, cmd_scan, cmd_type;

/* cmd_side_keys.c */
extern RespHandler cmd_evalsha, cmd_get, cmd_getdel, cmd_hgetall, cmd_hset, cmd_set, cmd_zadd,
cmd_zcard, cmd_zcount, cmd_zpopmin, cmd_zrangebyscore, cmd_zrem;

/* cmd_expire.c */
extern RespHandler cmd_expire, cmd_expireat, cmd_expiretime, cmd_persist, cmd_ttl;
extern bool expire_is_deferred(const RespCall *call);

/* cmd_transfer.c */
extern RespHandler cmd_copy, cmd_dump, cmd_restore;

/* cmd_connection.c */
extern RespHandler cmd_client_getname, cmd_client_id, cmd_client_reply, cmd_client_setinfo,
cmd_client_setname, cmd_client_switch, cmd_echo, cmd_hand_back, cmd_hello, cmd_http,
cmd_ping, cmd_quit;
extern bool call_needs_listener(const RespCall *call);

/* cmd_server.c */
extern RespHandler cmd_cluster, cmd_config_get, cmd_info, cmd_role, cmd_time;
extern long long memory_limit(void);	/* stream.memory in bytes */

/* multi.c */
extern RespHandler cmd_discard, cmd_exec, cmd_multi, cmd_unwatch, cmd_watch;

#endif							/* STREAM_RESP_COMMAND_H */
