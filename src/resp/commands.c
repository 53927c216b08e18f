/*
 * commands.c
 *	  The table of commands, and the commands that describe it.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/backend_status.h"

#include "api/errors.h"
#include "api/expiry.h"
#include "resp/reply.h"
#include "resp/transaction.h"

#define UNKNOWN_SHOWN_MAX	128
#define ACTIVITY_KEY_MAX	128
#define COMMAND_INFO_FIELDS	10

static RespHandler cmd_command_count, cmd_command_docs, cmd_command_info, cmd_help;

#define W	CMD_WRITE
#define L	CMD_LOCAL
#define B	CMD_BATCHED
#define S	(CMD_BATCHED | CMD_SHARED)
#define K	(CMD_WRITE | CMD_BATCHED | CMD_SIDE_WRITE)

/* Lookup is linear, so the frequent commands come first. */
static const RespCommand commands[] = {
	{"XADD", cmd_xadd, -5, W | S, 1, 1, "Adds an entry to a stream."},
	{"XACK", cmd_xack, -4, W | S | CMD_RELEASES, 1, 1, "Acknowledges entries."},
	{"XREADGROUP", cmd_xreadgroup, -7, W | B | CMD_BLOCKS | CMD_DELIVERS, 0, 0,
	"Delivers entries to a consumer.", MISSING_XREADGROUP},
	{"XREAD", cmd_xread, -4, B | CMD_BLOCKS, 0, 0, "Reads the entries after a position."},
	{"MULTI", cmd_multi, 1, L | CMD_UNQUEUED, 0, 0, "Starts queueing commands."},
	{"EXEC", cmd_exec, 1, CMD_UNQUEUED, 0, 0, "Runs the queued commands in one transaction."},
	{"DISCARD", cmd_discard, 1, L | CMD_UNQUEUED, 0, 0, "Drops the queued commands."},
	{"PING", cmd_ping, -1, L | S, 0, 0, "Tests the connection."},

	{"XACKDEL", cmd_xackdel, -6, W | S | CMD_RELEASES, 1, 1, "Acknowledges and deletes entries."},
	{"XAUTOCLAIM", cmd_xautoclaim, -6, W | B | CMD_DELIVERS, 1, 1,
	"Claims idle entries.", MISSING_EITHER},
	{"XCFGSET", cmd_xcfgset, -2, W | B, 1, 1, "Configures deduplication."},
	{"XCLAIM", cmd_xclaim, -6, W | B | CMD_DELIVERS, 1, 1, "Claims entries by id.", MISSING_EITHER},
	{"XDEL", cmd_xdel, -3, W | S | CMD_RELEASES, 1, 1, "Deletes entries."},
	{"XDELEX", cmd_xdelex, -5, W | S | CMD_RELEASES, 1, 1,
	"Deletes entries, with a result for each."},
	{"XLEN", cmd_xlen, 2, S, 1, 1, "Counts the entries of a stream."},
	{"XNACK", cmd_xnack, -7, W | B | CMD_DELIVERS, 1, 1,
	"Releases pending entries.", MISSING_EITHER},
	{"XPENDING", cmd_xpending, -3, B, 1, 1, "Shows pending entries.", MISSING_EITHER},
	{"XRANGE", cmd_xrange, -4, B, 1, 1, "Reads a range of entries."},
	{"XREVRANGE", cmd_xrevrange, -4, B, 1, 1, "Reads a range of entries, newest first."},
	{"XSETID", cmd_xsetid, -3, W | B, 1, 1, "Sets the last id of a stream."},
	{"XTRIM", cmd_xtrim, -4, W | S | CMD_RELEASES, 1, 1, "Removes the oldest entries."},
	{"XGROUP", NULL, -2, CMD_CONTAINER, 0, 0, "Manages consumer groups."},
	{"XGROUP|CREATE", cmd_xgroup_create, -5, W | B, 2, 2, "Creates a group.", MISSING_XGROUP},
	{"XGROUP|CREATECONSUMER", cmd_xgroup_createconsumer, 5, W | B, 2, 2, "Creates a consumer.",
	MISSING_XGROUP},
	{"XGROUP|DELCONSUMER", cmd_xgroup_delconsumer, 5, W | B | CMD_RELEASES, 2, 2,
	"Deletes a consumer and its pending entries.", MISSING_XGROUP},
	{"XGROUP|DESTROY", cmd_xgroup_destroy, 4, W | B, 2, 2, "Deletes a group.", MISSING_XGROUP},
	{"XGROUP|SETID", cmd_xgroup_setid, -5, W | B, 2, 2,
	"Moves a group's position.", MISSING_XGROUP},
	{"XGROUP|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},
	{"XINFO", NULL, -2, CMD_CONTAINER, 0, 0, "Describes streams, groups and consumers."},
	{"XINFO|CONSUMERS", cmd_xinfo_consumers, 4, B, 2, 2, "Lists the consumers of a group."},
	{"XINFO|GROUPS", cmd_xinfo_groups, 3, B, 2, 2, "Lists the groups of a stream."},
	{"XINFO|STREAM", cmd_xinfo_stream, -3, B, 2, 2, "Describes a stream."},
	{"XINFO|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},

	{"DBSIZE", cmd_dbsize, 1, 0, 0, 0, "Counts the readable streams."},
	{"DEL", cmd_del, -2, W | B, 1, -1, "Deletes streams and side keys."},
	{"EXISTS", cmd_exists, -2, B, 1, -1, "Counts the given keys that exist."},
	{"FLUSHDB", cmd_flushdb, -1, W, 0, 0, "Deletes all that the role owns."},
	{"KEYS", cmd_keys, 2, 0, 0, 0, "Lists the readable streams that match a pattern."},
	{"RENAME", cmd_rename, 3, W | B, 1, 2, "Renames a stream, replacing the target."},
	{"RENAMENX", cmd_renamenx, 3, W | B, 1, 2, "Renames a stream unless the target exists."},
	{"SCAN", cmd_scan, -2, 0, 0, 0, "Lists the readable streams in pages."},
	{"TOUCH", cmd_exists, -2, B, 1, -1, "Same as EXISTS."},
	{"TYPE", cmd_type, 2, B, 1, 1, "Returns the type of a key."},
	{"UNLINK", cmd_del, -2, W | B, 1, -1, "Same as DEL."},
	{"EXPIRE", cmd_expire, -3, W | S, 1, 1, "Drops a stream after some seconds."},
	{"PEXPIRE", cmd_expire, -3, W | S, 1, 1, "Like EXPIRE, in milliseconds."},
	{"EXPIREAT", cmd_expireat, -3, W | B, 1, 1, "Drops a stream at a Unix time."},
	{"PEXPIREAT", cmd_expireat, -3, W | B, 1, 1, "Like EXPIREAT, in milliseconds."},
	{"EXPIRETIME", cmd_expiretime, 2, B, 1, 1, "Returns the Unix time when a stream expires."},
	{"PEXPIRETIME", cmd_expiretime, 2, B, 1, 1, "Like EXPIRETIME, in milliseconds."},
	{"TTL", cmd_ttl, 2, B, 1, 1, "Returns the seconds until a stream expires."},
	{"PTTL", cmd_ttl, 2, B, 1, 1, "Like TTL, in milliseconds."},
	{"PERSIST", cmd_persist, 2, W | B, 1, 1, "Cancels a stream's expiry."},
	{"COPY", cmd_copy, -3, W | B, 1, 2, "Copies a stream with its groups."},
	{"DUMP", cmd_dump, -2, 0, 1, 1, "Serializes a stream in Redis' format."},
	{"RESTORE", cmd_restore, -4, W | B, 1, 1, "Creates a stream from a dump."},
	{"RESTORE-ASKING", cmd_restore, -4, W | B, 1, 1, "Same as RESTORE."},
	{"MEMORY", NULL, -2, CMD_CONTAINER, 0, 0, "Reports memory use."},
	{"MEMORY|USAGE", cmd_memory_usage, -3, 0, 2, 2, "Returns the size of a stream in bytes."},
	{"MEMORY|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},
	{"OBJECT", NULL, -2, CMD_CONTAINER, 0, 0, "Describes a key."},
	{"OBJECT|ENCODING", cmd_object_encoding, 3, 0, 2, 2, "Returns \"stream\"."},
	{"OBJECT|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},

	{"SET", cmd_set, -3, K, 1, 1, "Stores a string."},
	{"GET", cmd_get, 2, B, 1, 1, "Returns a string."},
	{"GETDEL", cmd_getdel, 2, K, 1, 1, "Returns and deletes a string."},
	{"HSET", cmd_hset, -4, K, 1, 1, "Sets fields of a hash."},
	{"HGETALL", cmd_hgetall, 2, B, 1, 1, "Returns the fields of a hash."},
	{"ZADD", cmd_zadd, -4, K, 1, 1, "Adds members to a sorted set."},
	{"ZCARD", cmd_zcard, 2, B, 1, 1, "Counts the members of a sorted set."},
	{"ZCOUNT", cmd_zcount, 4, B, 1, 1, "Counts the members in a range of scores."},
	{"ZPOPMIN", cmd_zpopmin, -2, K, 1, 1, "Removes the members with the lowest scores."},
	{"ZRANGEBYSCORE", cmd_zrangebyscore, -4, B, 1, 1, "Reads the members in a range of scores."},
	{"ZREM", cmd_zrem, -3, K, 1, 1, "Removes members from a sorted set."},
	{"EVALSHA", cmd_evalsha, -3, W | B, 0, 0, "Releases a lock of redis-py; there is no Lua."},
	{"LLEN", cmd_other_type, 2, B, 1, 1, "Returns 0; there are no lists."},
	{"SMEMBERS", cmd_other_type, 2, B, 1, 1, "Returns nothing; there are no sets."},

	{"AUTH", cmd_hand_back, -2, L, 0, 0, "Logs in as a PostgreSQL role."},
	{"ECHO", cmd_echo, 2, L | B, 0, 0, "Returns its argument."},
	{"HELLO", cmd_hello, -1, L, 0, 0, "Chooses the protocol version."},
	{"QUIT", cmd_quit, -1, L | CMD_UNQUEUED, 0, 0, "Closes the connection."},
	{"RESET", cmd_hand_back, 1, L, 0, 0, "Resets the connection."},
	{"SELECT", cmd_hand_back, 2, L, 0, 0, "Chooses a database of stream.redis_database."},
	{"UNWATCH", cmd_unwatch, 1, L, 0, 0, "Lets EXEC run after a refused WATCH."},
	{"CLIENT", NULL, -2, CMD_CONTAINER, 0, 0, "Manages the connection."},
	{"CLIENT|GETNAME", cmd_client_getname, 2, L, 0, 0, "Returns the connection's name."},
	{"CLIENT|ID", cmd_client_id, 2, L, 0, 0, "Returns the connection's id."},
	{"CLIENT|NO-EVICT", cmd_client_switch, 3, L, 0, 0, "Does nothing."},
	{"CLIENT|NO-TOUCH", cmd_client_switch, 3, L, 0, 0, "Does nothing."},
	{"CLIENT|REPLY", cmd_client_reply, 3, L, 0, 0, "Accepts only ON."},
	{"CLIENT|SETINFO", cmd_client_setinfo, 4, L, 0, 0, "Does nothing."},
	{"CLIENT|SETNAME", cmd_client_setname, 3, L, 0, 0, "Names the connection."},
	{"CLIENT|UNBLOCK", cmd_hand_back, -3, L, 0, 0, "Ends another client's blocking read."},
	{"CLIENT|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},

	{"INFO", cmd_info, -1, 0, 0, 0, "Describes the server."},
	{"ROLE", cmd_role, 1, L, 0, 0, "Tells a primary from a standby."},
	{"TIME", cmd_time, 1, L, 0, 0, "Returns the server's time."},
	{"COMMAND", cmd_command_info, -1, L | CMD_CONTAINER, 0, 0, "Describes all commands."},
	{"COMMAND|COUNT", cmd_command_count, 2, L, 0, 0, "Counts the commands."},
	{"COMMAND|DOCS", cmd_command_docs, -2, L, 0, 0, "Returns summaries of commands."},
	{"COMMAND|INFO", cmd_command_info, -2, L, 0, 0, "Returns arity, flags and key positions."},
	{"COMMAND|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},
	{"CONFIG", NULL, -2, CMD_CONTAINER, 0, 0, "Shows settings."},
	{"CONFIG|GET", cmd_config_get, -3, L, 0, 0, "Returns the settings that match a pattern."},
	{"CONFIG|HELP", cmd_help, 2, L, 0, 0, "Lists the subcommands."},

	{"CLUSTER", cmd_cluster, -2, L | CMD_HIDDEN},
	{"READONLY", cmd_cluster, 1, L | CMD_HIDDEN},
	{"WATCH", cmd_watch, -2, L | CMD_HIDDEN},
	{"POST", cmd_http, -1, L | CMD_HIDDEN | CMD_UNQUEUED},
	{"HOST:", cmd_http, -1, L | CMD_HIDDEN | CMD_UNQUEUED},
	{NULL}
};

/* --- lookup --- */

/* The name of a subcommand; NULL for other commands and at the end of the table. */
static const char *
subcommand_name(const RespCommand *command)
{
	const char *separator = command->name != NULL ? strchr(command->name, '|') : NULL;

	return separator != NULL ? separator + 1 : NULL;
}

/* Also finds "XGROUP|CREATE". */
static const RespCommand *
find_command(RespArg name)
{
	for (const RespCommand *command = commands; command->name != NULL; command++)
	{
		if (resp_arg_is(name, command->name))
			return command;
	}
	return NULL;
}

static const RespCommand *
resolve_command(const RespArg *argv, int argc)
{
	const RespCommand *command = find_command(argv[0]);

	if (command == NULL || subcommand_name(command) != NULL)
		return NULL;
	if ((command->flags & CMD_CONTAINER) == 0 || argc == 1)
		return command;
	while (subcommand_name(++command) != NULL)
	{
		if (resp_arg_is(argv[1], subcommand_name(command)))
			return command;
	}
	return NULL;
}

char *
command_name(const RespCommand *command)
{
	char	   *name = pstrdup(command->name);

	for (char *c = name; *c != '\0'; c++)
		*c = (char) pg_ascii_tolower((unsigned char) *c);
	return name;
}

void
call_init(RespCall *call, RespSession *session, const RespParser *parser, const char *input)
{
	RespArg    *argv = palloc(parser->argc * sizeof(RespArg));

	resp_split(parser, input, argv, parser->is_inline ? palloc(parser->size) : NULL);
	*call = (RespCall) {.session = session, .argv = argv, .argc = (int) parser->argc};
	call->command = resolve_command(argv, call->argc);
}

bool
call_is_valid(const RespCall *call)
{
	const RespCommand *command = call->command;

	return command != NULL &&
		(command->arity > 0 ? call->argc == command->arity : call->argc >= -command->arity);
}

void
fail_arity(const RespCall *call)
{
	fail("ERR wrong number of arguments for '%s' command", command_name(call->command));
}

void
fail_invalid(const RespCall *call)
{
	const RespCommand *container = find_command(call->argv[0]);
	StringInfoData args;

	if (call->command != NULL)
		fail_arity(call);
	if (container != NULL && (container->flags & CMD_CONTAINER) != 0)
		fail("ERR unknown subcommand '%s'. Try %s HELP.", call_shown(call, 1), container->name);
	initStringInfo(&args);
	for (int i = 1; i < call->argc && args.len < UNKNOWN_SHOWN_MAX; i++)
		appendStringInfo(&args, "'%.*s' ", UNKNOWN_SHOWN_MAX - args.len, call_shown(call, i));
	fail("ERR unknown command '%s'%s%s", call_shown(call, 0),
		 call->argc > 1 ? ", with args beginning with: " : "", args.data);
}

bool
call_meets_deadline(const RespCall *call, KeyArg *key)
{
	int			position = call->command->first_key;

	if ((call->command->flags & CMD_WRITE) == 0 || position <= 0 ||
		call->session->client.database_denied)
		return false;
	*key = (KeyArg) {call->argv[position].data, (uint32) call->argv[position].len};
	return api_past_deadline(*key);
}

/* pg_stat_activity shows the command and its key, but no values. */
void
call_report(const RespCall *call)
{
	char		activity[NAMEDATALEN + ACTIVITY_KEY_MAX];
	const RespCommand *command = call->command;
	char	   *end = stpcpy(activity, command->name);
	char	   *separator = strchr(activity, '|');

	if (separator != NULL)
		*separator = ' ';
	if (command->first_key > 0)
	{
		RespArg		key = call->argv[command->first_key];
		int			len = pg_encoding_verifymbstr(GetDatabaseEncoding(), key.data,
												  (int) Min(key.len, ACTIVITY_KEY_MAX));

		*end++ = ' ';
		memcpy(end, key.data, len);
		end[len] = '\0';
	}
	pgstat_report_activity(STATE_RUNNING, activity);
}

void
call_run(RespCall *call)
{
	const RespCommand *command = call->command;

	/* INFO leaves out the streams, and EXEC comes here again for each command */
	if (call->session->client.database_denied && (command->flags & CMD_LOCAL) == 0 &&
		command->run != cmd_info && command->run != cmd_exec)
		fail("NOPERM this user has no access to the selected database");
	command->run(call);
}

void
call_run_statement(RespCall *call)
{
	statement_begin();
	call_run(call);
	statement_end();
}

static void
run_in_subtransaction(void *call)
{
	call_run_statement(call);
}

void
call_run_guarded(RespCall *call, bool (*escapes) (const RespCall *call, const ErrorData *error))
{
	int			position = reply_position(call);
	ErrorData  *error = api_try(run_in_subtransaction, call);

	if (error == NULL)
		return;
	if (escapes(call, error))
		ReThrowError(error);
	call->session->output.len = position;
	reply_caught(call, error);
}

/* --- COMMAND and HELP --- */

typedef void (*Describe) (RespCall *call, const RespCommand *command);

static bool
is_listed(const RespCommand *command)
{
	return (command->flags & CMD_HIDDEN) == 0 && subcommand_name(command) == NULL;
}

static int
count_listed(void)
{
	int			count = 0;

	for (const RespCommand *command = commands; command->name != NULL; command++)
		count += is_listed(command);
	return count;
}

static int
count_subcommands(const RespCommand *command)
{
	int			count = 0;

	while ((command->flags & CMD_CONTAINER) != 0 && subcommand_name(command + count + 1) != NULL)
		count++;
	return count;
}

static void
describe_listed(RespCall *call, Describe describe)
{
	for (const RespCommand *command = commands; command->name != NULL; command++)
	{
		if (is_listed(command))
			describe(call, command);
	}
}

static const RespCommand *
find_described(RespArg name)
{
	const RespCommand *command = find_command(name);

	CHECK_FOR_INTERRUPTS();
	return command != NULL && (command->flags & CMD_HIDDEN) == 0 ? command : NULL;
}

static void
reply_flags(RespCall *call, const RespCommand *command)
{
	bool		uses_streams = (command->flags & (CMD_LOCAL | CMD_CONTAINER | CMD_UNQUEUED)) == 0;
	bool		blocks = (command->flags & CMD_BLOCKS) != 0;

	reply_set(call, uses_streams + 2 * blocks);
	if (uses_streams)
		reply_status(call, (command->flags & CMD_WRITE) != 0 ? "write" : "readonly");
	if (blocks)
	{
		reply_status(call, "blocking");
		reply_status(call, "movablekeys");
	}
}

static void
reply_info_head(RespCall *call, const RespCommand *command)
{
	reply_array(call, COMMAND_INFO_FIELDS);
	reply_string(call, command_name(command));
	reply_int(call, command->arity);
	reply_flags(call, command);
	reply_int(call, command->first_key);
	reply_int(call, command->last_key);
	reply_int(call, command->first_key > 0);
	reply_set(call, 0);			/* ACL categories */
	reply_set(call, 0);			/* tips */
	reply_set(call, 0);			/* key specifications */
	reply_array(call, count_subcommands(command));
}

static void
describe_info(RespCall *call, const RespCommand *command)
{
	for (int i = 0; i <= count_subcommands(command); i++)
		reply_info_head(call, command + i);
}

static void
reply_docs_head(RespCall *call, const RespCommand *command)
{
	int			subcommands = count_subcommands(command);
	const char *group = command->name[0] == 'X' ? "stream"
		: command->first_key > 0 ? "generic" : "server";

	reply_string(call, command_name(command));
	reply_map(call, 3 + (subcommands > 0));
	reply_named_string(call, "summary", command->summary);
	reply_named_string(call, "since", REDIS_VERSION);
	reply_named_string(call, "group", group);
	if (subcommands > 0)
	{
		reply_string(call, "subcommands");
		reply_map(call, subcommands);
	}
}

static void
describe_docs(RespCall *call, const RespCommand *command)
{
	for (int i = 0; i <= count_subcommands(command); i++)
		reply_docs_head(call, command + i);
}

static void
cmd_command_count(RespCall *call)
{
	reply_int(call, count_listed());
}

static void
cmd_command_info(RespCall *call)
{
	reply_array(call, call->argc > 2 ? call->argc - 2 : count_listed());
	if (call->argc <= 2)
		describe_listed(call, describe_info);
	for (int i = 2; i < call->argc; i++)
	{
		const RespCommand *command = find_described(call->argv[i]);

		if (command != NULL)
			describe_info(call, command);
		else
			reply_null(call);
	}
}

static void
cmd_command_docs(RespCall *call)
{
	int			position = reply_position(call);
	int			count = call->argc == 2 ? count_listed() : 0;

	if (call->argc == 2)
		describe_listed(call, describe_docs);
	for (int i = 2; i < call->argc; i++)
	{
		const RespCommand *command = find_described(call->argv[i]);

		if (command != NULL)
			describe_docs(call, command);
		count += command != NULL;
	}
	reply_map_at(call, position, count);
}

static void
cmd_help(RespCall *call)
{
	const RespCommand *container = find_command(call->argv[0]);
	int			count = count_subcommands(container);

	reply_array(call, count);
	for (const RespCommand *command = container + 1; command <= container + count; command++)
		reply_status(call, psprintf("%s: %s", subcommand_name(command), command->summary));
}
