/*
 * errors.c
 *	  Error replies.  Clients search these texts, so they are Redis' own.
 */
#include "postgres.h"

#include "api/errors.h"
#include "resp/lock_watch.h"
#include "resp/reply.h"

/* The message is the reply.  This SQLSTATE never reaches SQL. */
#define ERRCODE_REDIS_REPLY	MAKE_SQLSTATE('S', 'T', 'R', '0', '0')

#define FAILURE_MAX		1024
#define WRONG_TYPE		"WRONGTYPE Operation against a key holding the wrong kind of value"

void
fail(const char *format,...)
{
	char		message[FAILURE_MAX];
	va_list		args;

	va_start(args, format);
	(void) vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	ereport(ERROR, (errcode(ERRCODE_REDIS_REPLY), errmsg_internal("%s", message)));
}

void
fail_syntax(void)
{
	fail("ERR syntax error");
}

void
fail_id(void)
{
	fail("ERR Invalid stream ID specified as stream command argument");
}

void
fail_type(void)
{
	fail(WRONG_TYPE);
}

void
fail_subcommand_syntax(const RespCall *call)
{
	const char *name = call->command->name;

	fail("ERR unknown subcommand or wrong number of arguments for '%s'. Try %.*s HELP.",
		 call_shown(call, 1), (int) strcspn(name, "|"), name);
}

static const char *
missing_text(const RespCall *call, bool stream_exists)
{
	MissingStyle style = call->command->missing;
	KeyArg		key = call->subject.key;
	NameArg		group = call->subject.name;

	if (style == MISSING_EITHER || style == MISSING_XREADGROUP)
		return psprintf("NOGROUP No such key '%.*s' or consumer group '%.*s'%s",
						(int) key.len, key.name, (int) group.len, group.name,
						style == MISSING_XREADGROUP ? " in XREADGROUP with GROUP option" : "");
	if (stream_exists && group.name != NULL)
		return psprintf("NOGROUP No such consumer group '%.*s' for key name '%.*s'",
						(int) group.len, group.name, (int) key.len, key.name);
	if (style == MISSING_XGROUP)
		return "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
			"want to use the MKSTREAM option to create an empty stream automatically.";
	return "ERR no such key";
}

static const char *
error_text(const RespCall *call, const ErrorData *error, ApiError kind)
{
	switch (kind)
	{
		case API_NO_STREAM:
		case API_NO_GROUP:
			return missing_text(call, kind == API_NO_GROUP);
		case API_STREAM_EXISTS:
			return "BUSYKEY Target key name already exists.";
		case API_GROUP_EXISTS:
			return "BUSYGROUP Consumer Group name already exists";
		case API_ID_ZERO:
			return "ERR The ID specified in XADD must be greater than 0-0";
		case API_ID_TOO_LOW:
			return "ERR The ID specified in XADD is equal or smaller than the target stream "
				"top item";
		case API_IDS_EXHAUSTED:
			return "ERR The stream has exhausted the last possible ID, unable to add more items";
		case API_BELOW_GIVEN_DELETED:
			return "ERR The ID specified in XSETID is smaller than the provided "
				"max_deleted_entry_id";
		case API_BELOW_DELETED:
			return "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id";
		case API_BELOW_LAST_ENTRY:
			return "ERR The ID specified in XSETID is smaller than the target stream top item";
		case API_BELOW_LENGTH:
			return "ERR The entries_added specified in XSETID is smaller than the target stream "
				"length";
		case API_BAD_CHECKSUM:
			return "ERR DUMP payload version or checksum are wrong";
		case API_BAD_PAYLOAD:
			return psprintf("ERR Bad data format. %s", error->detail);
		case API_WRONG_TYPE:
			return WRONG_TYPE;
		case API_DENIED:
			return psprintf("NOPERM %s", error->message);
		case API_READ_ONLY:
			return "READONLY You can't write against a read only replica.";
		case API_OUT_OF_MEMORY:
			/* whoever moves a large stream needs to learn how much memory that takes */
			if (call->command != NULL &&
				(call->command->run == cmd_restore || call->command->run == cmd_copy))
				return psprintf("OOM %s. %s %s", error->message,
								error->detail ? error->detail : "", error->hint ? error->hint : "");
			return "OOM command not allowed when used memory > 'maxmemory'.";
		case API_TRANSIENT:
			return psprintf("TRYAGAIN %s", error->message);
		case API_CANCELED:
			if (lock_watch_cancelled())
				return "TRYAGAIN the command was waiting for a lock, and was cancelled";
			return psprintf("ERR %s", error->message);
		default:
			return error->detail != NULL ? psprintf("ERR %s. %s", error->message, error->detail)
				: psprintf("ERR %s", error->message);
	}
}

void
reply_caught(RespCall *call, const ErrorData *error)
{
	ApiError	kind = api_error_kind(error);

	if (kind == API_INTERNAL)
		ereport(LOG_SERVER_ONLY,
				(errcode(error->sqlerrcode),
				 errmsg("Redis command %s failed: %s",
						call->command != NULL ? call->command->name : "parsing", error->message),
				 error->detail ? errdetail_internal("%s", error->detail) : 0,
				 error->hint ? errhint("%s", error->hint) : 0));
	reply_error(call, error->sqlerrcode == ERRCODE_REDIS_REPLY ? error->message
				: error_text(call, error, kind));
}
