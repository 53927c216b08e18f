/*
 * cmd_keys.c
 *	  Redis' generic commands on keys.  A stream hides a side key of the same name.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "nodes/value.h"

#include "api/admin.h"
#include "api/errors.h"
#include "api/fetch.h"
#include "api/inspect.h"
#include "api/side_keys.h"
#include "resp/reply.h"
#include "resp/transaction.h"
#include "types/idtext.h"
#include "wire/glob.h"

#define SCAN_COUNT_DEFAULT	10

/* Few enough drops to commit on the memory reserve. */
#define DEL_STEP			50

/* These commands do not concern streams alone, so an invalid name is just a missing key. */
static bool
names_stream(const RespCall *call, int i)
{
	return call_can_exist(call, i) && api_exists(call_key(call, i));
}

static const char *
key_type(const RespCall *call, int i)
{
	return call_can_exist(call, i) ? api_key_type(call_key(call, i)) : NULL;
}

static void
commit_step(const RespCall *call, int drops)
{
	CHECK_FOR_INTERRUPTS();
	if (call->in_steps && drops % DEL_STEP == 0)
	{
		transaction_commit();
		transaction_begin();
		statement_begin();
	}
}

void
cmd_del(RespCall *call)
{
	int64		dropped = 0;

	for (int i = 1; i < call->argc; i++)
	{
		dropped += call_can_exist(call, i) && api_key_delete(call_key(call, i));
		commit_step(call, i);
	}
	reply_int(call, dropped);
}

/* Unlike DEL, this spares the streams of roles that the client's role is a member of. */
void
cmd_flushdb(RespCall *call)
{
	Db		   *db;
	List	   *names;
	int			drops = 0;

	if (call->argc > 2 ||
		(call->argc == 2 && !call_is(call, 1, "SYNC") && !call_is(call, 1, "ASYNC")))
		fail_syntax();
	db = api_use("FLUSHDB", true);
	names = api_stream_names(db);
	for (int i = 0; i < list_length(names); i++)
	{
		const char *name = strVal(list_nth(names, i));
		KeyArg		key = {name, (uint32) strlen(name)};
		Target		stream;
		bool		readable;

		CHECK_FOR_INTERRUPTS();
		if (api_find(db, key, &stream, &readable) && stream.rights->owner == GetUserId() &&
			api_drop(key))
			commit_step(call, ++drops);
	}
	api_side_flush();
	reply_status(call, "OK");
}

void
cmd_exists(RespCall *call)
{
	int64		found = 0;

	for (int i = 1; i < call->argc; i++)
	{
		CHECK_FOR_INTERRUPTS();
		found += key_type(call, i) != NULL;
	}
	reply_int(call, found);
}

void
cmd_type(RespCall *call)
{
	const char *type = key_type(call, 1);

	reply_status(call, type != NULL ? type : "none");
}

void
cmd_object_encoding(RespCall *call)
{
	if (names_stream(call, 2))
		reply_string(call, "stream");
	else
		reply_null(call);
}

void
cmd_memory_usage(RespCall *call)
{
	Target		stream;
	View		view;

	for (int i = 3; i < call->argc; i += 2)
	{
		if (!call_option(call, i, "SAMPLES", 1) || call_int(call, i + 1, NULL) < 0)
			fail_syntax();
	}
	if (!names_stream(call, 2))
	{
		reply_null(call);
		return;
	}
	api_stream_info("MEMORY USAGE", call_key(call, 2), &stream, &view);
	reply_int(call, (int64) view.bytes);
}

/* Frameworks poll lists and sets, which are always missing here. */
void
cmd_other_type(RespCall *call)
{
	if (key_type(call, 1) != NULL)
		fail_type();
	if (call_is(call, 0, "SMEMBERS"))
		reply_set(call, 0);
	else
		reply_int(call, 0);
}

/* --- renaming --- */

static void
rename_stream(void *arg)
{
	const RespCall *call = arg;

	api_rename(call_key(call, 1), call_key(call, 2));
}

/* False if the new name is taken. */
static bool
try_rename(RespCall *call)
{
	ErrorData  *error = api_try(rename_stream, call);

	if (error != NULL && api_error_kind(error) != API_STREAM_EXISTS)
		ReThrowError(error);
	return error == NULL;
}

void
cmd_rename(RespCall *call)
{
	while (!try_rename(call))
	{
		CHECK_FOR_INTERRUPTS();
		(void) api_drop(call_key(call, 2));
	}
	reply_status(call, "OK");
}

void
cmd_renamenx(RespCall *call)
{
	reply_int(call, try_rename(call) && !key_equal(call_key(call, 1), call_key(call, 2)));
}

/* --- listing --- */

/* The streams that the role may read. */
static List *
all_streams(const char *command)
{
	int64		cursor = 0;

	return api_stream_page(api_use(command, false), &cursor, COUNT_ALL);
}

static void
reply_matching(RespCall *call, const List *names, RespArg pattern)
{
	int			position = reply_position(call);
	int			matches = 0;

	for (int i = 0; i < list_length(names); i++)
	{
		const char *name = strVal(list_nth(names, i));

		CHECK_FOR_INTERRUPTS();
		if (!glob_matches(pattern, (RespArg) {name, (uint32) strlen(name)}))
			continue;
		reply_string(call, name);
		matches++;
	}
	reply_array_at(call, position, matches);
}

void
cmd_dbsize(RespCall *call)
{
	reply_int(call, list_length(all_streams("DBSIZE")));
}

void
cmd_keys(RespCall *call)
{
	reply_matching(call, all_streams("KEYS"), call_pattern(call, 1));
}

typedef struct ScanArgs
{
	uint64		cursor;			/* the number of the first stream to list */
	RespArg		pattern;
	int64		count;
	bool		other_type;
} ScanArgs;

static ScanArgs
parse_scan(const RespCall *call)
{
	ScanArgs	args = {.pattern = {"*", 1}, .count = SCAN_COUNT_DEFAULT};
	StreamId	cursor;
	bool		has_seq;

	if (!idtext_parse(call->argv[1].data, call->argv[1].len, &cursor, &has_seq) || has_seq)
		fail("ERR invalid cursor");
	args.cursor = cursor.ms;
	for (int i = 2; i < call->argc; i++)
	{
		if (call_option(call, i, "MATCH", 1))
			args.pattern = call_pattern(call, ++i);
		else if (call_option(call, i, "COUNT", 1))
			args.count = call_int(call, ++i, NULL);
		else if (call_option(call, i, "TYPE", 1))
			args.other_type = !call_is(call, ++i, "STREAM");
		else
			fail_syntax();
		if (args.count < 1)
			fail_syntax();
	}
	return args;
}

void
cmd_scan(RespCall *call)
{
	ScanArgs	args = parse_scan(call);
	Db		   *db = api_use("SCAN", false);
	int64		cursor = args.other_type ? 0 : (int64) Min(args.cursor, (uint64) PG_INT64_MAX);
	List	   *names = args.other_type ? NIL : api_stream_page(db, &cursor, args.count);

	reply_array(call, 2);
	reply_string(call, psprintf(INT64_FORMAT, cursor));
	reply_matching(call, names, args.pattern);
}
