/*
 * exchange.c
 *	  stream.redis_serve: one exchange of a Redis client in this backend.
 *
 * The listener sends complete commands and takes the replies, so a backend never waits for a
 * client.  An exchange is a login, a round (batch.c), or one client's input (session.c).
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "utils/backend_status.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "compat.h"
#include "api/admin.h"
#include "resp/admission.h"
#include "resp/batch.h"
#include "resp/channel.h"
#include "resp/port.h"
#include "resp/session.h"
#include "resp/transaction.h"
#include "wire/clock.h"

#define CALL_MS			1000

typedef struct Exchange
{
	Oid			procedure;
	ExchangeStart start;
	ExchangeEnd end;
} Exchange;

static Exchange exchange;
static int64 called_at;

/* Consecutive exchanges are mostly for the same clients, so this keeps the last name. */
static void
show_clients(void)
{
	const char *name = exchange.start.client.name;
	char		label[NAMEDATALEN] = "redis shared";

	if (exchange.start.round_clients <= 1)
		snprintf(label, sizeof(label), "redis %s%s%s", exchange.start.peer, name[0] ? " " : "",
				 name);
	if (strcmp(label, application_name) != 0)
		SetConfigOption("application_name", label, PGC_USERSET, PGC_S_SESSION);
}

/*
 * Runs one client's commands, and ends the exchange with their replies.  If its read blocks, the
 * listener instead gets the key of its queue and the input, in which each "$" has been resolved.
 */
static void
serve_alone(char *input, size_t length)
{
	RespSession *session = resp_session_begin();
	RespOutcome outcome;

	session->client = exchange.start.client;
	session->first_arrived = exchange.start.arrived;
	session->first_arrived_us = exchange.start.arrived_us;
	session->awaited_gate = exchange.start.gate;
	session->listener = exchange.start.listener;
	session->input = (StringInfoData) {
		.data = input, .len = (int) length, .maxlen = (int) length + 1
	};
	if (!channel_begin(&exchange.start))
		return;
	outcome = resp_session_run(session, (int) exchange.start.singly);
	if (session->close_reason != NULL)
		ereport(LOG,
				(errmsg("closing Redis client %s: %s", exchange.start.peer, session->close_reason),
				 errhidestmt(true)));

	exchange.end.outcome = outcome == RESP_CLOSE ? EXCHANGE_CLOSE : outcome == RESP_HAND_BACK ?
		EXCHANGE_HAND_BACK : outcome == RESP_BLOCKED ? EXCHANGE_PARK : EXCHANGE_SERVED;
	exchange.end.client = session->client;
	exchange.end.unanswered = session->input.len - session->input.cursor;
	exchange.end.wait = session->wait;
	exchange.end.doorbells = session->doorbells;
	exchange.end.due_in = session->timers.due_in;
	exchange.end.renew_in = session->timers.renew_in;
	if (outcome != RESP_BLOCKED)
	{
		channel_put_reply(session->output.data, session->output.len);
		channel_end(&exchange.end, NULL, 0);
		return;
	}
	exchange.end.key_length = session->queue_key.len;
	appendBinaryStringInfo(&session->queue_key, session->input.data, session->input.len);
	channel_end(&exchange.end, session->queue_key.data, session->queue_key.len);
}

/* The clients of a round have the same database, role and login, which the exchange has checked. */
static void
serve_round(const char *inputs)
{
	int			count = (int) exchange.start.round_clients;
	BatchClient *clients = palloc(count * sizeof(BatchClient));
	RoundAnswer *answers = palloc(count * sizeof(RoundAnswer));
	RespSession *session = resp_session_begin();
	BatchResult result = {0};

	session->client.database = exchange.start.client.database;
	for (int i = 0; i < count; i++)
	{
		RoundInput	input;

		memcpy(&input, inputs, sizeof(input));
		clients[i] = (BatchClient) {
			inputs + sizeof(input), (int) input.length, input.protocol, input.watch_refused
		};
		inputs += sizeof(input) + input.length;
	}
	if (!exchange.end.on_standby && channel_begin(&exchange.start))
		result = batch_run(session, clients, count, exchange.start.round_writes,
						   exchange.start.gate);
	pgstat_report_activity(STATE_IDLE, NULL);
	for (int i = 0, from = 0; i < result.clients; from = clients[i++].output_end)
	{
		channel_put_reply(session->output.data + from, clients[i].output_end - from);
		answers[i] = clients[i].answer;
	}
	exchange.end.outcome = EXCHANGE_ANSWERED;
	exchange.end.round_answers = result.clients;
	exchange.end.commit_failed = result.commit_failed;
	channel_end(&exchange.end, answers, result.clients * sizeof(RoundAnswer));
}

/* Receive the start of an exchange.  Returns what follows it, zero-terminated, or NULL. */
static char *
receive_start(ExchangeMessage *type, size_t *length)
{
	ExchangeHeader header;
	char	   *rest;

	do
	{
		if (!channel_read(&header, sizeof(header)))
			return NULL;
	} while (header.type != EXCHANGE_CHECK && header.type != EXCHANGE_SERVE &&
			 header.type != EXCHANGE_ROUND);
	*type = header.type;
	*length = header.length - sizeof(ExchangeStart);
	rest = palloc(*length + 1);
	rest[*length] = '\0';
	if (!channel_read(&exchange.start, sizeof(ExchangeStart)) || !channel_read(rest, *length))
		return NULL;
	return rest;
}

/* Every exchange would be logged as a slow statement. */
static void
silence_duration_log(void)
{
	static bool done;

	if (done)
		return;
	done = true;
	SetConfigOption("log_min_duration_statement", "-1", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("log_min_duration_sample", "-1", PGC_SUSET, PGC_S_OVERRIDE);
}

pg_noreturn static void
refuse_caller(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("stream.redis_serve can only be called by the listener of the Redis endpoint"),
			 errhint("Set stream.redis_port and connect with a Redis client.")));
}

/* Needs a transaction, which it may end. */
static void
run_exchange(ExchangeMessage type, char *rest, size_t length)
{
	silence_duration_log();
	exchange.end.on_standby = RecoveryInProgress();
	if (exchange.start.new_login)
	{
		exchange.end.outcome = admission_complete_login(exchange.procedure,
														length > 0 ? rest : NULL, &exchange.end);
		explicit_bzero(rest, length);
	}
	else
		exchange.end.outcome = admission_check(exchange.procedure, &exchange.start.role_version,
											   &exchange.end);

	if (type == EXCHANGE_CHECK || exchange.end.outcome != EXCHANGE_ADMITTED)
	{
		channel_end(&exchange.end, NULL, 0);
		return;
	}

	/* Statistics are reported only when the CALL returns. */
	exchange.end.call_continues = monotonic_ms() - called_at < CALL_MS && !exchange.end.on_standby;
	show_clients();
	elog(DEBUG1, "Redis exchange for client %s", exchange.start.peer);
	if (type == EXCHANGE_ROUND)
		serve_round(rest);
	else
		serve_alone(rest, length);
}

/* A CALL costs more than the commands of a small exchange, so consecutive exchanges share one. */
static void
run_exchanges(Oid procedure, MemoryContext context)
{
	called_at = monotonic_ms();
	do
	{
		ExchangeMessage type;
		size_t		length;
		char	   *rest;

		MemoryContextReset(context);
		exchange = (Exchange) {.procedure = procedure};
		rest = receive_start(&type, &length);
		if (!IsTransactionState())
		{
			(void) port_reload_settings();
			transaction_begin();
		}
		else if (rest == NULL)
			refuse_caller();	/* the listener disconnects a backend that it has not started */
		if (rest != NULL)
			run_exchange(type, rest, length);
	} while (exchange.end.call_continues);

	if (!IsTransactionState())
		transaction_begin();
}

PG_FUNCTION_INFO_V1(stream_redis_serve);
Datum
stream_redis_serve(PG_FUNCTION_ARGS)
{
	CallContext *call = (CallContext *) fcinfo->context;
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext context = AllocSetContextCreate(caller, "Redis client", ALLOCSET_DEFAULT_SIZES);

	if (call == NULL || !IsA(call, CallContext) || call->atomic || !admission_claimed() ||
		!channel_open())
		refuse_caller();

	api_create_as_redis();
	MemoryContextSwitchTo(context);
	run_exchanges(fcinfo->flinfo->fn_oid, context);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(context);
	PG_RETURN_VOID();
}
