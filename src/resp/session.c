/*
 * session.c
 *	  Running a client's commands: transactions, pipelines and recovery from errors.
 *
 * A command is a transaction, and the caller sends its reply after the commit.  Adjacent XADD
 * with an automatic id, XACK and EXPIRE share one, since they take no exclusive lock and a
 * rollback of them leaves no trace.  If such a batch fails, its commands are repeated singly.
 * A batch of XACK also takes the XREADGROUP behind it, as its last command.
 */
#include "postgres.h"

#include "access/xact.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "utils/backend_status.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "api/errors.h"
#include "resp/progress.h"
#include "resp/reply.h"
#include "resp/transaction.h"
#include "wire/clock.h"

#define BATCH_COMMANDS_MAX	1000
#define BATCH_BYTES_MAX		(1024 * 1024)

/* A long pipeline returns to the turn loop after this much output or time. */
#define FLUSH_BYTES			(64 * 1024)
#define FLUSH_MS			10

#define ACTIVITY_KEY_MAX	128

RespSession *
resp_session_begin(void)
{
	RespSession *session = palloc0(sizeof(RespSession));
	RespProgress *progress = palloc0(sizeof(RespProgress));

	session->progress = progress;
	progress->session_context = CurrentMemoryContext;
	progress->command_context = AllocSetContextCreate(CurrentMemoryContext, "Redis command",
													  ALLOCSET_DEFAULT_SIZES);
	initStringInfo(&session->input);
	initStringInfo(&session->output);
	initStringInfo(&session->queue_key);
	initStringInfo(&progress->multi.queue);
	transaction_leave_call();
	return session;
}

void
resp_session_end(RespSession *session)
{
	transaction_begin();
}

bool
resp_session_in_multi(const RespSession *session)
{
	return session->progress->multi.open;
}

/* pg_stat_activity shows the command and its key, but no values. */
static void
report_activity(const RespCall *call)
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

static bool
is_batchable(const RespCall *call)
{
	if (!call_is_valid(call) || (call->command->flags & CMD_PIPELINED) == 0)
		return false;
	if (call->command->run == cmd_xadd)
		return xadd_has_auto_id(call);
	return call->command->run != cmd_expire || expire_is_deferred(call);
}

static bool
is_group_read(const RespCall *call)
{
	return call_is_valid(call) && call->command->run == cmd_xreadgroup;
}

/* Move the attempt on to the next command, if that has arrived and may join the batch. */
static bool
extend_batch(RespSession *session, Attempt *attempt, bool (*may_join) (const RespCall *call))
{
	StringInfo	input = &session->input;
	const char *bytes = input->data + attempt->end;
	RespParser	parser = {0};
	RespCall	next;
	KeyArg		key;

	if (attempt->started == BATCH_COMMANDS_MAX ||
		resp_scan(&parser, bytes, input->len - attempt->end,
				  RESP_LIMITS_LOGGED_IN) != RESP_COMPLETE ||
		parser.argc == 0 || attempt->end - input->cursor + parser.size > BATCH_BYTES_MAX)
		return false;
	call_init(&next, session, &parser, bytes);
	/* replacing an expired stream is exclusive, so it may only begin a batch */
	if (!may_join(&next) || call_meets_deadline(&next, &key))
		return false;
	attempt->call = next;
	attempt->started++;
	attempt->end += (int) parser.size;
	return true;
}

static void
run_statement(RespSession *session, RespCall *call)
{
	statement_begin();
	call_run(call);
	statement_end();
	/* a read that waited leaves its transaction's context current */
	MemoryContextSwitchTo(session->progress->command_context);
}

/*
 * A consumer that pipelines its acknowledgements and its next read needs only one commit.  A read
 * that finds nothing is left for an attempt of its own, since the commit may release entries.
 */
static void
join_group_read(RespSession *session, Attempt *attempt)
{
	Attempt		acknowledgements = *attempt;
	int			position = session->output.len;
	const char *reply;

	if (!extend_batch(session, attempt, is_group_read))
		return;
	run_statement(session, &attempt->call);
	reply = session->output.data + position;
	if (attempt->call.outcome == RESP_BLOCKED || reply[0] == '_' || reply[1] == '-')
	{
		*attempt = acknowledgements;
		session->output.len = position;
	}
}

static void
run_transaction(RespSession *session, Attempt *attempt)
{
	bool		batches = session->progress->unbatched == 0 && is_batchable(&attempt->call);
	bool		only_acknowledges = batches;

	transaction_begin();
	report_activity(&attempt->call);
	do
	{
		only_acknowledges &= attempt->call.command->run == cmd_xack;
		run_statement(session, &attempt->call);
	} while (batches && extend_batch(session, attempt, is_batchable));
	if (only_acknowledges)
		join_group_read(session, attempt);
	transaction_commit();
}

static void
run_attempt(RespSession *session, Attempt *attempt)
{
	RespProgress *progress = session->progress;
	RespCall   *call = &attempt->call;
	const char *bytes = session->input.data + session->input.cursor;

	call_init(call, session, &progress->parser, bytes);
	CHECK_FOR_INTERRUPTS();
	if (ConfigReloadPending)
	{
		ConfigReloadPending = false;
		ProcessConfigFile(PGC_SIGHUP);
	}
	if (progress->cancel != NULL && progress->unbatched == 1)
	{
		ErrorData  *cancel = progress->cancel;

		progress->cancel = NULL;
		ReThrowError(cancel);
	}
	if (!call_is_valid(call))
		fail_invalid(call);
	if (progress->wait != NULL)
		call->waiting = block_waiting(session);
	call->in_steps = progress->in_steps;

	if (progress->multi.open && (call->command->flags & CMD_UNQUEUED) == 0)
		multi_queue(call, bytes, (int) progress->parser.size);
	else if ((call->command->flags & CMD_LOCAL) != 0)
		call_run(call);
	else
		run_transaction(session, attempt);
}

/* Returns false if the commands are to be attempted again. */
static bool
handle_error(RespSession *session, Attempt *attempt, const ErrorData *error)
{
	RespProgress *progress = session->progress;
	RespCall   *call = &attempt->call;
	ApiError	kind = api_error_kind(error);

	session->output.len = attempt->output_start;
	call->outcome = progress->interruption;
	call->rewritten.len = 0;
	if (progress->interruption != RESP_NEED_INPUT)
		return true;
	if (attempt->started > 1)
	{
		progress->unbatched = attempt->started;
		return false;
	}
	if (kind == API_TRANSIENT && !progress->retried)
	{
		progress->retried = true;
		return false;
	}

	/* Drops hold memory until they commit.  Steps get no retry, since some may have committed. */
	if (kind == API_OUT_OF_MEMORY && call->command != NULL && call->command->run == cmd_del &&
		!progress->in_steps)
	{
		progress->in_steps = progress->retried = true;
		return false;
	}
	reply_caught(call, error);
	if (progress->multi.open && (call->command == NULL || call->command->run != cmd_multi))
		progress->multi.refused = true;
	return true;
}

/* Replace the first command of the input. */
static void
rewrite_command(StringInfo input, int end, const StringInfoData *command)
{
	int			growth = command->len - (end - input->cursor);

	enlargeStringInfo(input, Max(growth, 0));
	memmove(input->data + end + growth, input->data + end, input->len - end);
	memcpy(input->data + input->cursor, command->data, command->len);
	input->len += growth;
}

static void
finish_attempt(RespSession *session, const Attempt *attempt)
{
	RespProgress *progress = session->progress;
	const RespCall *call = &attempt->call;

	progress->retried = progress->in_steps = false;
	if (call->outcome == RESP_BLOCKED && call->rewritten.len > 0)
		rewrite_command(&session->input, attempt->end, &call->rewritten);
	if (call->outcome == RESP_BLOCKED || call->outcome == RESP_HAND_BACK)
		return;
	session->input.cursor = attempt->end;
	session->first_arrived = 0;
	session->client.block_deadline = 0;
	if (progress->unbatched > 0 && --progress->unbatched == 0)
		progress->cancel = NULL;
	if (call->command != NULL && call->command->run == cmd_exec && call_is_valid(call))
		multi_end(session);
}

/* Attempt the complete command that the parser has found. */
static RespOutcome
step(RespSession *session)
{
	RespProgress *progress = session->progress;
	Attempt    *attempt = &progress->attempt;
	volatile bool finished = true;

	*attempt = (Attempt) {
		.call.session = session, .started = 1, .output_start = session->output.len,
		.end = session->input.cursor + (int) progress->parser.size
	};
	progress->interruption = RESP_NEED_INPUT;
	MemoryContextSwitchTo(progress->command_context);
	PG_TRY();
	{
		run_attempt(session, attempt);
	}
	PG_CATCH();
	{
		ErrorData  *error;

		MemoryContextSwitchTo(progress->session_context);
		if (attempt->started > 1 && geterrcode() == ERRCODE_QUERY_CANCELED)
			progress->cancel = CopyErrorData();
		MemoryContextSwitchTo(progress->command_context);
		error = CopyErrorData();
		FlushErrorState();
		transaction_abort();
		finished = handle_error(session, attempt, error);
	}
	PG_END_TRY();
	if (finished)
		finish_attempt(session, attempt);
	progress->parser = (RespParser) {0};
	MemoryContextSwitchTo(progress->session_context);
	MemoryContextReset(progress->command_context);
	return attempt->call.outcome;
}

static RespStatus
scan_next(RespSession *session)
{
	StringInfo	input = &session->input;
	RespParser *parser = &session->progress->parser;

	for (;;)
	{
		RespStatus	status = resp_scan(parser, input->data + input->cursor,
									   input->len - input->cursor, RESP_LIMITS_LOGGED_IN);

		if (status != RESP_COMPLETE || parser->argc > 0)
			return status;
		input->cursor += (int) parser->size;
		*parser = (RespParser) {0};
	}
}

static void
discard_answered(StringInfo input)
{
	if (input->cursor == 0)
		return;
	input->len -= input->cursor;
	memmove(input->data, input->data + input->cursor, input->len);
	input->cursor = 0;
}

static RespOutcome
run_commands(RespSession *session)
{
	int64		flush_at = monotonic_ms() + FLUSH_MS;
	bool		answered = false;	/* the turn must not end between two attempts at a command */
	RespStatus	status;

	while ((status = scan_next(session)) == RESP_COMPLETE)
	{
		int			cursor = session->input.cursor;
		RespOutcome outcome;

		if (answered && (session->output.len >= FLUSH_BYTES || monotonic_ms() >= flush_at))
		{
			/* the turn may end here, and the input be handed over */
			session->progress->parser = (RespParser) {0};
			return RESP_FLUSH;
		}
		outcome = step(session);
		if (outcome != RESP_NEED_INPUT)
			return outcome;
		answered = session->input.cursor != cursor;
	}
	if (status == RESP_MALFORMED)
	{
		appendStringInfo(&session->output, "-ERR Protocol error: %s\r\n",
						 session->progress->parser.error);
		session->close_reason = session->progress->parser.error;
		return RESP_CLOSE;
	}
	discard_answered(&session->input);
	return RESP_NEED_INPUT;
}

RespOutcome
resp_session_run(RespSession *session)
{
	RespOutcome outcome = run_commands(session);

	pgstat_report_activity(STATE_IDLE, NULL);
	return outcome;
}

RespOutcome
resp_session_wait(RespSession *session, const RespWait *wait)
{
	RespProgress *progress = session->progress;
	RespOutcome outcome = RESP_BLOCKED;

	progress->wait = wait;
	progress->interruption = RESP_NEED_INPUT;

	/* The read ends without entries if it only dead-lettered some, and then waits again. */
	while (session->client.block_deadline != 0 && progress->interruption == RESP_NEED_INPUT &&
		   scan_next(session) == RESP_COMPLETE)
		outcome = step(session);
	progress->wait = NULL;
	pgstat_report_activity(STATE_IDLE, NULL);
	return outcome == RESP_NEED_INPUT ? RESP_FLUSH : outcome;
}
