/*
 * turn.c
 *	  stream.redis_serve: one turn of a Redis client in this backend.
 *
 * The listener passes the client's socket, state and unanswered input.  The backend serves the
 * client for a second, or until the listener asks it to yield, and then passes state and input
 * back.  Nothing of the client remains.  A turn cannot end inside MULTI, a reply or a large
 * command; a client that is slow there is closed if others are waiting.
 */
#include "postgres.h"

#include <sys/socket.h>
#include <unistd.h>

#include "access/xact.h"
#include "access/xlog.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "compat.h"
#include "resp/admission.h"
#include "resp/channel.h"
#include "resp/lock_watch.h"
#include "resp/round.h"
#include "resp/session.h"
#include "resp/transaction.h"
#include "wire/clock.h"

#define TURN_MS			1000	/* also the time between checks of the role */
#define STALL_MS		10000

/* A turn ends only with less unanswered input than one read can bring. */
#define READ_MIN		(16 * 1024)
#define READ_MAX		(256 * 1024)

/* Input that is buffered for a client that sends a pipeline without reading replies. */
#define READ_AHEAD_MAX	(512 * 1024 * 1024)

#define RETURNED_INPUT_MAX	(TURN_PAYLOAD_MAX - sizeof(TurnEnd))

/* Positions in the wait event set. */
enum
{
	EVENT_CLIENT, EVENT_CHANNEL, EVENT_LATCH, EVENT_POSTMASTER, EVENT_COUNT
};

typedef struct Turn
{
	Oid			procedure;
	TurnStart	start;
	TurnEnd		end;
	RespSession *session;
	pgsocket	socket;
	WaitEventSet *events;

	int64		ends_at;		/* times are in milliseconds */
	int64		checked_at;		/* the role */
	int64		progressed_at;	/* a byte was sent or received */
	int64		held_ms;		/* spent waiting for the client since the turn could last end */
	int64		revoked_at;		/* 0: the login is valid */

	bool		new_input;		/* since the session last ran */
	bool		end_of_input;
	bool		blocked;		/* as far as the listener knows */
	bool		recalled;
	bool		refused;		/* the role is no longer admitted */
	bool		abandoned;		/* the client is to be closed at once */
} Turn;

static Turn turn;
static int64 called_at;

static void
log_closing(const char *reason)
{
	ereport(LOG,
			(errmsg("closing Redis client %s: %s", turn.start.peer, reason),
			 errhidestmt(true)));
}

static void
tell_listener(TurnMessage type)
{
	if (!channel_send(type, 0))
		turn.abandoned = true;
}

/* Wait for a message from the listener, act on it, and return its type. */
static TurnMessage
handle_message(void)
{
	TurnHeader	header = {0};

	if (!channel_read(&header, sizeof(header)))
		turn.abandoned = true;
	else if (header.type == TURN_INFO)
		turn.abandoned |= !channel_read(&turn.session->listener, sizeof(ListenerInfo));
	else if (header.type == TURN_RECALL || (header.type == TURN_CANCEL_WAIT && turn.blocked))
		turn.recalled = true;
	else
	{
		if (header.type == TURN_REVOKE && turn.revoked_at == 0)
			turn.revoked_at = monotonic_ms();
		turn.ends_at = 0;
	}
	return header.type;
}

static void
handle_pending_messages(void)
{
	while (!turn.abandoned && channel_readable())
		(void) handle_message();
}

static void
refresh_listener_info(RespSession *session)
{
	tell_listener(TURN_ASK_INFO);
	while (!turn.abandoned && handle_message() != TURN_INFO)
		continue;
}

/* Needs a transaction. */
static bool
still_admitted(void)
{
	turn.checked_at = monotonic_ms();
	if (admission_check(turn.procedure, &turn.start.stamp, &turn.end) != TURN_ADMITTED)
		turn.refused = true;
	return !turn.refused;
}

static void
check_role_if_due(void)
{
	if (monotonic_ms() - turn.checked_at < TURN_MS)
		return;
	transaction_begin();
	(void) still_admitted();
	transaction_commit();
}

/* A turn that cannot end must not outlast the client's login by long. */
static void
enforce_login(void)
{
	check_role_if_due();
	if (turn.refused || (turn.revoked_at != 0 && monotonic_ms() - turn.revoked_at >= STALL_MS))
	{
		log_closing("its login could not be renewed inside a transaction, command or reply");
		turn.abandoned = true;
	}
}

/* The listener wants the backend.  It decides whether a client that prevents that is closed. */
static void
answer_hurry(TurnMessage message, bool ready)
{
	bool		stalled = !ready && monotonic_ms() - turn.progressed_at >= STALL_MS;

	if (!stalled && turn.held_ms < STALL_MS)
		return;
	if (message == TURN_YIELD)
		tell_listener(stalled ? TURN_STALLED : TURN_SLOW);
	else if (message == TURN_EVICT)
	{
		log_closing(psprintf("it %s inside a transaction, command or reply while other clients "
							 "wait", stalled ? "has stalled" : "is too slow"));
		turn.abandoned = true;
	}
}

/* Wait for events of the client's socket, and serve the listener and interrupts meanwhile. */
static bool
await_client(uint32 events, int64 timeout, uint32 wait_event)
{
	WaitEvent	occurred[EVENT_COUNT];
	int64		began = monotonic_ms();
	bool		ready = false;
	TurnMessage message = TURN_INFO;
	int			n;

	ModifyWaitEvent(turn.events, EVENT_CLIENT, events, NULL);
	n = WaitEventSetWait(turn.events, Max(timeout, 0), occurred, EVENT_COUNT, wait_event);
	for (int i = 0; i < n; i++)
	{
		if (occurred[i].pos == EVENT_CLIENT)
			ready = true;
		else if (occurred[i].pos == EVENT_CHANNEL)
			message = handle_message();
		else
			ResetLatch(MyLatch);
	}

	/* As in an idle session, there is no command to cancel. */
	QueryCancelPending = false;
	CHECK_FOR_INTERRUPTS();

	turn.held_ms += monotonic_ms() - began;
	answer_hurry(message, ready);
	return ready;
}

static void
read_input(void)
{
	StringInfo	input = &turn.session->input;
	ssize_t		n;

	enlargeStringInfo(input, READ_MIN);
	n = recv(turn.socket, input->data + input->len,
			 Min(input->maxlen - input->len - 1, READ_MAX), 0);
	if (n > 0)
	{
		input->len += (int) n;
		input->data[input->len] = '\0';
		turn.new_input = true;
		turn.progressed_at = monotonic_ms();
	}
	else if (n == 0 || (errno != EAGAIN && errno != EINTR))
		turn.end_of_input = true;
}

/* Many clients send a whole pipeline before they read, so reading continues meanwhile. */
static void
write_output(void)
{
	StringInfo	output = &turn.session->output;

	/* A reply follows its commit. */
	Assert(!IsTransactionOrTransactionBlock());

	/*
	 * If the backend is terminated while a commit waits for a synchronous standby, the commit
	 * returns as usual.  The server only shuts off its output, so that nothing is acknowledged.
	 */
	if (whereToSendOutput != DestRemote)
		turn.abandoned = true;
	for (int done = 0; done < output->len && !turn.abandoned;)
	{
		ssize_t		n = send(turn.socket, output->data + done, output->len - done, 0);

		if (n >= 0)
		{
			done += (int) n;
			turn.progressed_at = monotonic_ms();
		}
		else if (errno == EAGAIN || errno == EINTR)
		{
			bool		read_ahead = !turn.end_of_input && turn.session->input.len < READ_AHEAD_MAX;

			if (await_client(WL_SOCKET_WRITEABLE | (read_ahead ? WL_SOCKET_READABLE : 0), TURN_MS,
							 WAIT_EVENT_CLIENT_WRITE) && read_ahead)
				read_input();
			enforce_login();
		}
		else
			turn.abandoned = true;
	}
	resetStringInfo(output);
}

static size_t
unanswered_bytes(void)
{
	return turn.session->input.len - turn.session->input.cursor;
}

static bool
can_end(void)
{
	return !resp_session_in_multi(turn.session) &&
		unanswered_bytes() < (turn.revoked_at != 0 ? RETURNED_INPUT_MAX : READ_MAX);
}

/* Returns false if the turn is over. */
static bool
await_input(void)
{
	while (!turn.new_input && !turn.end_of_input && !turn.abandoned)
	{
		int64		timeout = TURN_MS;
		bool		ready;

		if (can_end())
		{
			timeout = turn.ends_at - monotonic_ms();
			if (timeout <= 0)
				return false;
		}
		ready = await_client(WL_SOCKET_READABLE, timeout, WAIT_EVENT_CLIENT_READ);

		/* Others were asked for first, so their commands go before this input. */
		if (can_end() && turn.ends_at == 0)
			return false;
		if (can_end())
			turn.held_ms = 0;
		else
			enforce_login();
		if (ready)
			read_input();
	}
	return true;
}

static void
show_client(void)
{
	const char *name = turn.session->client.name;
	char		label[NAMEDATALEN];

	snprintf(label, sizeof(label), "redis %s%s%s", turn.start.peer, name[0] ? " " : "", name);
	SetConfigOption("application_name", label, PGC_USERSET, PGC_S_SESSION);
	turn.session->name_changed = false;
}

static bool
may_read_again(void)
{
	return !turn.refused && turn.revoked_at == 0 && !turn.abandoned;
}

static bool
must_park(void)
{
	handle_pending_messages();
	check_role_if_due();
	return turn.recalled || !may_read_again();
}

/* Send the replies that the session has produced. */
static void
deliver(RespOutcome outcome)
{
	if (turn.session->name_changed)
		show_client();
	if (turn.blocked && (outcome != RESP_BLOCKED || turn.session->output.len > 0))
	{
		tell_listener(TURN_UNBLOCKED);
		turn.blocked = turn.recalled = false;
	}
	write_output();
}

/* Sleep in a blocked read.  Returns RESP_BLOCKED if it is still unanswered. */
static RespOutcome
block(void)
{
	RespWait	wait = {turn.socket, channel_socket(), still_admitted};
	RespOutcome outcome;

	tell_listener(TURN_BLOCKED);
	turn.blocked = true;
	turn.session->will_park = false;

	/* A wait for a lock would not notice a recall, which precedes the answer to this. */
	if (turn.session->met_lock)
	{
		refresh_listener_info(turn.session);
		if (must_park())
			return RESP_BLOCKED;
	}
	lock_watch_start(turn.socket);
	outcome = resp_session_wait(turn.session, &wait);
	if (lock_watch_stop())
		tell_listener(TURN_LOCK_DONE);
	turn.progressed_at = monotonic_ms();
	deliver(outcome);
	return outcome;
}

static RespOutcome
run_commands(void)
{
	RespOutcome outcome;

	turn.new_input = false;
	turn.session->will_park = turn.recalled;
	lock_watch_start(turn.socket);
	outcome = resp_session_run(turn.session);
	if (lock_watch_stop())
		tell_listener(TURN_LOCK_DONE);
	turn.progressed_at = monotonic_ms();
	deliver(outcome);
	return outcome;
}

static TurnOutcome
serve(void)
{
	/* A reader that disconnected while it was parked must not take entries. */
	if (turn.blocked && await_client(WL_SOCKET_CLOSED, 0, WAIT_EVENT_CLIENT_READ))
		return TURN_CLOSE;
	write_output();
	if (unanswered_bytes() >= READ_MIN)
		read_input();

	while (!turn.abandoned)
	{
		RespOutcome outcome = run_commands();

		if (outcome == RESP_BLOCKED && !must_park())
			outcome = block();

		switch (outcome)
		{
			case RESP_CLOSE:
				if (turn.session->close_reason != NULL)
					log_closing(turn.session->close_reason);
				return TURN_CLOSE;
			case RESP_HAND_BACK:
				return TURN_HAND_BACK;
			case RESP_BLOCKED:
				/* A read that was recalled meanwhile is repeated, to arm its doorbells. */
				if (must_park() && (turn.session->will_park || !may_read_again()))
					return TURN_PARK;
				continue;
			case RESP_FLUSH:
				if (unanswered_bytes() > 0)
					handle_pending_messages();
				break;
			case RESP_NEED_INPUT:
				if (!await_input())
					return TURN_NEED_INPUT;
				if (!turn.new_input)
					return TURN_CLOSE;
				break;
		}
		if (monotonic_ms() >= turn.ends_at && can_end())
			return TURN_HAS_INPUT;
		enforce_login();
	}
	return TURN_CLOSE;
}

static void
send_end(const StringInfoData *key, const char *input, size_t input_length)
{
	turn.end.key_length = key != NULL ? key->len : 0;
	(void) (channel_send(TURN_END, sizeof(TurnEnd) + turn.end.key_length + input_length) &&
			channel_write(&turn.end, sizeof(TurnEnd)) &&
			(key == NULL || channel_write(key->data, key->len)) &&
			channel_write(input, input_length));
}

static void
return_client(TurnOutcome outcome)
{
	RespSession *session = turn.session;

	if (outcome != TURN_PARK)
		resetStringInfo(&session->queue_key);
	if (outcome != TURN_CLOSE && session->queue_key.len + unanswered_bytes() > RETURNED_INPUT_MAX)
	{
		appendStringInfoString(&session->output,
							   "-ERR Protocol error: too much input is pending\r\n");
		write_output();
		log_closing("too much input is pending");
		outcome = TURN_CLOSE;
	}
	turn.end.outcome = turn.abandoned ? TURN_CLOSE : outcome;
	turn.end.client = session->client;
	turn.end.doorbells = session->doorbells;
	turn.end.due_in = session->will_park && may_read_again() ? session->due_in : 0;
	turn.end.on_standby = RecoveryInProgress();
	if (turn.end.outcome == TURN_CLOSE)
		send_end(NULL, NULL, 0);
	else
		send_end(&session->queue_key, session->input.data + session->input.cursor,
				 unanswered_bytes());
}

static void
take_turn(const char *rest, size_t length)
{
	int			unsent = (int) turn.start.output_length;

	turn.events = CreateUnownedWaitEventSet(EVENT_COUNT);
	AddWaitEventToSet(turn.events, WL_SOCKET_READABLE, turn.socket, NULL, NULL);
	AddWaitEventToSet(turn.events, WL_SOCKET_READABLE, channel_socket(), NULL, NULL);
	AddWaitEventToSet(turn.events, WL_LATCH_SET, PGINVALID_SOCKET, MyLatch, NULL);
	AddWaitEventToSet(turn.events, WL_EXIT_ON_PM_DEATH, PGINVALID_SOCKET, NULL, NULL);
	turn.checked_at = turn.progressed_at = monotonic_ms();
	turn.ends_at = turn.checked_at + TURN_MS;
	turn.blocked = turn.start.client.block_deadline != 0;
	turn.recalled = turn.start.recalled;

	turn.session = resp_session_begin();
	turn.session->client = turn.start.client;
	turn.session->first_arrived = turn.start.arrived;
	turn.session->first_arrived_us = turn.start.arrived_us;
	turn.session->listener = turn.start.listener;
	turn.session->refresh_listener = refresh_listener_info;
	appendBinaryStringInfo(&turn.session->output, rest, unsent);
	appendBinaryStringInfo(&turn.session->input, rest + unsent, (int) length - unsent);
	show_client();
	tell_listener(TURN_STARTED);
	return_client(serve());
	SetConfigOption("application_name", "redis", PGC_USERSET, PGC_S_SESSION);
}

/* Receive the start of a turn.  Returns what follows it, zero-terminated, or NULL. */
static char *
receive_start(TurnMessage *type, size_t *length)
{
	TurnHeader	header;
	char	   *rest;

	do
	{
		if (!channel_read(&header, sizeof(header)))
			return NULL;
	} while (header.type != TURN_CHECK && header.type != TURN_SERVE && header.type != TURN_ROUND);
	*type = header.type;
	*length = header.length - sizeof(TurnStart);
	rest = palloc(*length + 1);
	rest[*length] = '\0';
	if (!channel_read(&turn.start, sizeof(TurnStart)) || !channel_read(rest, *length))
		return NULL;
	return rest;
}

/* Every turn would be logged as a slow statement. */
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
			 errmsg("stream.redis_serve can only be called by the listener of the Redis port"),
			 errhint("Set stream.redis_port and connect with a Redis client.")));
}

/* Needs a transaction, which it may end. */
static void
run_turn(TurnMessage type, char *rest, size_t length)
{
	turn.socket = channel_take_socket();
	if (type == TURN_SERVE && turn.socket == PGINVALID_SOCKET)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_RESOURCES),
				 errmsg("could not receive the socket of Redis client %s", turn.start.peer),
				 errdetail("The backend has too many open files.")));

	silence_duration_log();
	if (turn.start.new_login)
	{
		turn.end.outcome = admission_complete_login(turn.procedure, length > 0 ? rest : NULL,
													&turn.end);
		explicit_bzero(rest, length);
	}
	else
		turn.end.outcome = admission_check(turn.procedure, &turn.start.stamp, &turn.end);

	if (type == TURN_SERVE && turn.end.outcome == TURN_ADMITTED)
		take_turn(rest, length);
	else if (type == TURN_ROUND && turn.end.outcome == TURN_ADMITTED)
	{
		/* Statistics are reported only when the CALL returns. */
		turn.end.call_continues = monotonic_ms() - called_at < TURN_MS && !RecoveryInProgress();
		round_serve(&turn.start, rest, &turn.end);
	}
	else
		send_end(NULL, NULL, 0);
}

/* A CALL costs more than the commands of a small round, so consecutive rounds share one. */
static void
run_turns(Oid procedure, MemoryContext context)
{
	called_at = monotonic_ms();
	do
	{
		TurnMessage type;
		size_t		length;
		char	   *rest;

		MemoryContextReset(context);
		turn = (Turn) {.procedure = procedure, .socket = PGINVALID_SOCKET};
		rest = receive_start(&type, &length);
		if (!IsTransactionState())
		{
			resp_reload_settings();
			transaction_begin();
		}
		else if (rest == NULL)
			refuse_caller();	/* the listener disconnects a backend that it has not started */
		if (rest != NULL)
			run_turn(type, rest, length);
	} while (turn.end.call_continues);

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

	MemoryContextSwitchTo(context);
	PG_TRY();
	{
		run_turns(fcinfo->flinfo->fn_oid, context);
	}
	PG_FINALLY();
	{
		if (turn.events != NULL)
			FreeWaitEventSet(turn.events);
		if (turn.socket != PGINVALID_SOCKET)
			close(turn.socket);
	}
	PG_END_TRY();
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(context);
	PG_RETURN_VOID();
}
