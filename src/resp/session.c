/*
 * session.c
 *	  Running a client's commands: transactions, pipelines and recovery from errors.
 *
 * The commands of a pipeline share a transaction as far as they can (batch.c).  Any other command
 * is a transaction of its own.  The caller sends the replies after the commit.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "utils/backend_status.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "api/errors.h"
#include "api/sharing.h"
#include "resp/batch.h"
#include "resp/lock_watch.h"
#include "resp/progress.h"
#include "resp/reply.h"
#include "resp/transaction.h"
#include "wire/clock.h"

/* A long pipeline returns to the turn loop after this much output or time. */
#define FLUSH_BYTES			(64 * 1024)
#define FLUSH_MS			10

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
resp_reload_settings(void)
{
	if (!ConfigReloadPending)
		return;
	ConfigReloadPending = false;
	ProcessConfigFile(PGC_SIGHUP);
}

bool
resp_session_in_multi(const RespSession *session)
{
	return session->progress->multi.open;
}

static void
run_transaction(RespSession *session, RespCall *call)
{
	transaction_begin();
	call_report(call);
	statement_begin();
	call_run(call);
	/* a read that waited leaves its transaction's context current */
	MemoryContextSwitchTo(session->progress->command_context);
	transaction_commit();
}

/* Returns false if the first command is left to run alone. */
static bool
run_pipeline(RespSession *session, Attempt *attempt)
{
	RespProgress *progress = session->progress;
	StringInfo	input = &session->input;
	BatchClient client = {
		input->data + input->cursor, input->len - input->cursor,
		session->client.protocol, session->client.watch_refused
	};
	BatchResult result;

	if (attempt->end == input->len || progress->multi.open || progress->unbatched > 0 ||
		progress->retried || session->client.block_deadline != 0 ||
		!batch_may_begin(&attempt->call))
		return false;
	result = batch_run(session, BATCH_PIPELINE, &client, 1);
	if (result.commit_error != NULL)
	{
		progress->unbatched = result.commands;

		/* A cancel must fail some command, but not a MULTI that the next ones rely on. */
		if (api_error_kind(result.commit_error) == API_CANCELED &&
			attempt->call.command->run != cmd_multi)
			ReThrowError(result.commit_error);
	}
	attempt->batched = client.answered > 0;
	if (attempt->batched)
		attempt->end = input->cursor + client.answered;
	return attempt->batched;
}

static void
run_attempt(RespSession *session, Attempt *attempt)
{
	RespProgress *progress = session->progress;
	RespCall   *call = &attempt->call;
	const char *bytes = session->input.data + session->input.cursor;

	call_init(call, session, &progress->parser, bytes);
	CHECK_FOR_INTERRUPTS();
	resp_reload_settings();
	if (run_pipeline(session, attempt))
		return;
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
		run_transaction(session, call);
}

/* Returns false if the command is to be attempted again. */
static bool
handle_error(RespSession *session, Attempt *attempt, const ErrorData *error)
{
	RespProgress *progress = session->progress;
	RespCall   *call = &attempt->call;
	ApiError	kind = api_error_kind(error);

	if (progress->wait != NULL && kind == API_CANCELED && lock_watch_displaced())
		progress->interruption = RESP_BLOCKED;
	session->output.len = attempt->output_start;
	call->outcome = progress->interruption;
	call->rewritten.len = 0;
	if (progress->interruption != RESP_NEED_INPUT)
		return true;
	if (kind == API_TRANSIENT && !progress->retried)
	{
		progress->retried = true;
		return false;
	}

	/* Drops hold memory until they commit.  Steps get no retry, since some may have committed. */
	if (kind == API_OUT_OF_MEMORY && call->command != NULL && !progress->in_steps &&
		(call->command->run == cmd_del || call->command->run == cmd_flushdb))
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
	if (progress->unbatched > 0)
		progress->unbatched--;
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
		.call.session = session, .output_start = session->output.len,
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

		MemoryContextSwitchTo(progress->command_context);
		error = CopyErrorData();
		FlushErrorState();
		transaction_abort();
		api_set_patience(PATIENCE_FULL);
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

		/* The command that has ended a batch may wait for a long time. */
		if (session->progress->attempt.batched)
			flush_at = 0;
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
