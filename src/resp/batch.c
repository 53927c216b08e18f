/*
 * batch.c
 *	  Commands that share a transaction.
 *
 * Each command must answer as it would alone, whatever happens to the others:
 *
 * 1. A *unit* is a command, or a whole MULTI ... EXEC.  Units run in *segments*.  The first segment
 *	  is the transaction itself, and the later ones are subtransactions.
 * 2. An error rolls back the segment.  The units before the failed one are repeated as a segment,
 *	  and it then begins the next.  If it fails there, too, the error is its reply.
 * 3. The rollback of a delivery would count as a failed attempt, so a delivery ends its segment.
 * 4. A unit that would wait for an open transaction fails instead.  It is not answered, nor is the
 *	  rest of its client's input.  So a batch holds up nobody for long, and cannot deadlock.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/memutils.h"

#include "api/errors.h"
#include "api/sharing.h"
#include "resp/batch.h"
#include "resp/reply.h"
#include "resp/transaction.h"

#define OPTIONS_END		8
#define COMMANDS_MAX	1000
#define BYTES_MAX		(1024 * 1024)	/* of the input, and of the output */

/* The start of a unit, and what precedes it.  A rollback returns to an earlier one. */
typedef struct Position
{
	int			client;
	int			offset;
	int			output;
	int			commands;
	int			bytes;
	bool		acknowledged;	/* an entry may have been acknowledged or deleted */
	bool		delivered;
	bool		released;		/* by XNACK */
	bool		removed;		/* an entry that a group still refers to may have been removed */
} Position;

typedef struct Unit
{
	RespCall   *calls;			/* without MULTI and EXEC */
	int			count;
	bool		is_block;
	int			size;
	bool		has_begun;		/* it is read completely, and may join */
} Unit;

typedef struct Batch
{
	RespSession *session;
	BatchKind	kind;
	BatchClient *clients;
	int			count;
	MemoryContext context;
	MemoryContext unit_context;
	int			output_limit;

	Position	at;
	Unit		unit;			/* the one at that position, once it runs */
	int			segments;		/* that have succeeded */
	bool		repeating;		/* up to the unit that has failed */
	Position	failed;
	ErrorData  *cancel;			/* interrupted that unit, and must not be lost by repeating it */
} Batch;

/* --- which units may join --- */

static bool
has_flag(const RespCall *call, int flag)
{
	return call_is_valid(call) && (call->command->flags & flag) != 0;
}

static bool
is_command(const RespCall *call, RespHandler * handler)
{
	return call_is_valid(call) && call->command->run == handler;
}

/* These do not depend on whether delete_acked has acted yet, which it does at the commit. */
static bool
ignores_acknowledgements(const RespCall *call)
{
	return has_flag(call, CMD_LOCAL) || is_command(call, cmd_xadd) || is_command(call, cmd_xack) ||
		is_command(call, cmd_xackdel) || is_command(call, cmd_xdel) ||
		is_command(call, cmd_xreadgroup);
}

/* The options of XADD, XACKDEL and XDELEX come first.  A field of that name does no harm. */
static bool
has_option(const RespCall *call, const char *keyword)
{
	for (int i = 2; i < Min(call->argc, OPTIONS_END); i++)
	{
		if (call_is(call, i, keyword))
			return true;
	}
	return false;
}

static bool
deletes_if_unreferenced(const RespCall *call)
{
	return (is_command(call, cmd_xackdel) || is_command(call, cmd_xdelex)) &&
		has_option(call, "ACKED");
}

static bool
removes_regardless(const RespCall *call)
{
	if (is_command(call, cmd_xadd))
		return has_option(call, "MAXLEN") || has_option(call, "MINID");
	return has_flag(call, CMD_RELEASES) && !is_command(call, cmd_xack) &&
		!deletes_if_unreferenced(call);
}

static bool
may_follow(const Position *at, const RespCall *call)
{
	int			key = call->command->first_key;

	/* Which ids count as referenced differs after a transaction's own removals and deliveries. */
	if (deletes_if_unreferenced(call) &&
		(at->removed || (at->delivered && is_command(call, cmd_xdelex))))
		return false;

	/* A group's policy applies to a released entry only once the release has committed. */
	if (at->released && has_flag(call, CMD_DELIVERS) && !is_command(call, cmd_xnack))
		return false;
	if ((!at->acknowledged && !at->delivered) || ignores_acknowledgements(call))
		return true;
	return key > 0 && !api_deletes_acked((KeyArg) {call->argv[key].data, call->argv[key].len});
}

static bool
suits_kind(BatchKind kind, const RespCall *call)
{
	if (kind == BATCH_PIPELINE)
		return true;
	if (is_command(call, cmd_xreadgroup))
		return kind == BATCH_READS && xreadgroup_is_small(call);
	return has_flag(call, CMD_SHARED) && (kind == BATCH_WRITES || !has_flag(call, CMD_WRITE));
}

/* An invalid command joins, too, since its error need not cost a flush. */
static bool
may_join(const Batch *batch, const RespCall *call)
{
	KeyArg		key;

	if (!call_is_valid(call))
		return true;
	if (!has_flag(call, CMD_BATCHED) || !suits_kind(batch->kind, call) ||
		(is_command(call, cmd_expire) && !expire_is_deferred(call)))
		return false;

	/* Replacing an expired stream is exclusive.  Short of memory, the commit is likely to fail. */
	return !call_meets_deadline(call, &key) && may_follow(&batch->at, call) &&
		(!has_flag(call, CMD_DELIVERS) || api_has_room(BYTES_MAX));
}

/* A standby has no flush to share, and there a conflict in a subtransaction ends the session. */
bool
batch_may_begin(const RespCall *call)
{
	return (has_flag(call, CMD_BATCHED) || is_command(call, cmd_multi)) && !RecoveryInProgress();
}

/* --- reading units --- */

/* Extend the unit by the client's next command, if that is complete and fits into a batch. */
static bool
read_call(Batch *batch, RespCall *call)
{
	const BatchClient *client = &batch->clients[batch->at.client];
	int			offset = batch->at.offset + batch->unit.size;
	int			length = Min(client->length - offset, BYTES_MAX - batch->unit.size);
	RespParser	parser = {0};

	if (resp_scan(&parser, client->input + offset, length,
				  RESP_LIMITS_LOGGED_IN) != RESP_COMPLETE || parser.argc == 0)
		return false;
	call_init(call, batch->session, &parser, client->input + offset);
	batch->unit.size += (int) parser.size;
	return true;
}

/* A block is repeated by itself after any error, so it must not deliver. */
static bool
read_block(Batch *batch)
{
	Unit	   *unit = &batch->unit;
	int			capacity = 1;

	unit->is_block = true;
	for (unit->count = 0; unit->count < COMMANDS_MAX; unit->count++)
	{
		RespCall   *call;

		if (unit->count == capacity)
		{
			capacity *= 4;
			unit->calls = repalloc(unit->calls, capacity * sizeof(RespCall));
		}
		call = &unit->calls[unit->count];
		if (!read_call(batch, call) || !call_is_valid(call))
			return false;
		if (is_command(call, cmd_exec))
			return true;
		if (has_flag(call, CMD_DELIVERS) || !may_join(batch, call))
			return false;
		call->in_exec = true;
	}
	return false;
}

static bool
read_unit(Batch *batch)
{
	Unit	   *unit = &batch->unit;

	unit->calls = palloc(sizeof(RespCall));
	unit->count = 1;
	if (!read_call(batch, unit->calls))
		return false;
	if (is_command(unit->calls, cmd_multi))
		return !batch->clients[batch->at.client].watch_refused && read_block(batch);
	return may_join(batch, unit->calls);
}

/* --- running them --- */

static void
leave_client(Batch *batch)
{
	BatchClient *client = &batch->clients[batch->at.client++];

	client->answered = batch->at.offset;
	client->output_end = batch->at.output;
	batch->at.offset = 0;
}

static void
advance(Batch *batch)
{
	batch->at.offset += batch->unit.size;
	batch->at.bytes += batch->unit.size;
	batch->at.commands += batch->unit.count + 2 * batch->unit.is_block;
	batch->at.output = batch->session->output.len;
}

/* A read that finds nothing is put off if it may block, or the commit may bring entries. */
static bool
is_answered(const Batch *batch, const RespCall *call)
{
	const char *reply = batch->session->output.data + batch->at.output;

	if (call->outcome == RESP_BLOCKED)
		return false;
	return !batch->at.acknowledged || !is_command(call, cmd_xreadgroup) ||
		(reply[0] != '_' && reply[1] != '-');
}

static void
run_call(Batch *batch, RespCall *call)
{
	CHECK_FOR_INTERRUPTS();
	if (!call_is_valid(call))
		fail_invalid(call);
	if (batch->at.commands == 0)
		call_report(call);

	/* A read that failed at its second stream would count an attempt in the first. */
	api_set_patience(is_command(call, cmd_xreadgroup) && !xreadgroup_is_small(call)
					 ? PATIENCE_FULL : PATIENCE_NONE);
	statement_begin();
	call_run(call);
	statement_end();
}

/* Returns false if the unit is not answered. */
static bool
run_unit(Batch *batch)
{
	RespSession *session = batch->session;
	Unit	   *unit = &batch->unit;

	unit->has_begun = true;
	if (batch->cancel != NULL && !batch->repeating)
	{
		ErrorData  *cancel = batch->cancel;

		batch->cancel = NULL;
		ReThrowError(cancel);
	}
	session->client.protocol = batch->clients[batch->at.client].protocol;
	if (unit->is_block)
	{
		reply_status(unit->calls, "OK");
		for (int i = 0; i < unit->count; i++)
			reply_status(unit->calls, "QUEUED");
		reply_array(unit->calls, unit->count);
	}
	for (RespCall *call = unit->calls; call < unit->calls + unit->count; call++)
	{
		run_call(batch, call);
		session->client.block_deadline = 0;
		if (!is_answered(batch, call))
		{
			session->output.len = batch->at.output;
			return false;
		}
		batch->at.acknowledged |= has_flag(call, CMD_RELEASES);
		batch->at.removed |= removes_regardless(call);
		batch->at.released |= is_command(call, cmd_xnack);
		batch->at.delivered |= has_flag(call, CMD_DELIVERS);
	}
	return true;
}

static int
compare_positions(const Position *a, const Position *b)
{
	return a->client != b->client ? a->client - b->client : a->offset - b->offset;
}

/* Rounds are the steady state, so they keep within what a snapshot lists of subtransactions. */
static bool
is_full(const Batch *batch)
{
	return batch->at.commands >= COMMANDS_MAX || batch->at.bytes >= BYTES_MAX ||
		batch->at.output >= batch->output_limit ||
		(batch->kind != BATCH_PIPELINE && batch->segments > PGPROC_MAX_CACHED_SUBXIDS);
}

static void
run_segment(void *argument)
{
	Batch	   *batch = argument;

	MemoryContextSwitchTo(batch->unit_context);
	while (batch->at.client < batch->count && !is_full(batch) &&
		   (!batch->repeating || compare_positions(&batch->at, &batch->failed) < 0))
	{
		batch->unit = (Unit) {0};
		MemoryContextReset(batch->unit_context);
		if (!read_unit(batch) || !run_unit(batch))
		{
			leave_client(batch);
			continue;
		}
		advance(batch);
		if (!batch->unit.is_block && has_flag(batch->unit.calls, CMD_DELIVERS))
			break;
	}
}

/* Like api_try, but an error ends the whole transaction. */
static ErrorData *
try_at_top_level(void (*work) (void *argument), Batch *batch)
{
	ErrorData  *volatile error = NULL;

	PG_TRY();
	{
		work(batch);
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(batch->context);
		error = CopyErrorData();
		FlushErrorState();
		transaction_abort();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(batch->context);
	return error;
}

static void
run_first_segment(void *argument)
{
	transaction_begin();
	run_segment(argument);
}

/* Might the unit succeed in a transaction of its own?  XSETID is restricted after other changes. */
static bool
is_due_to_batch(const Unit *unit, const ErrorData *error)
{
	ApiError	kind = api_error_kind(error);

	return !unit->has_begun || unit->is_block || kind == API_TRANSIENT ||
		kind == API_OUT_OF_MEMORY || (kind != API_CANCELED && is_command(unit->calls, cmd_xsetid));
}

/* The unit at the current position has failed for good. */
static void
answer_error(Batch *batch, const ErrorData *error)
{
	if (is_due_to_batch(&batch->unit, error))
		leave_client(batch);
	else
	{
		reply_caught(batch->unit.calls, error);
		advance(batch);
	}
}

static void
run_segments(Batch *batch)
{
	while (batch->at.client < batch->count && !is_full(batch))
	{
		Position	start = batch->at;
		ErrorData  *error;

		batch->unit = (Unit) {0};
		error = batch->segments == 0 ? try_at_top_level(run_first_segment, batch)
			: api_try(run_segment, batch);
		if (error == NULL)
		{
			batch->segments++;
			batch->repeating = false;
			continue;
		}

		/* Each repetition is shorter than the last.  Otherwise no unit is to blame. */
		if (batch->repeating && compare_positions(&batch->at, &batch->failed) >= 0)
		{
			batch->unit = (Unit) {0};
			batch->at = start;
		}
		batch->repeating = compare_positions(&batch->at, &start) > 0;
		batch->failed = batch->at;
		batch->at = start;
		batch->session->output.len = start.output;
		batch->session->client.block_deadline = 0;
		if (!batch->repeating)
			answer_error(batch, error);
		else if (api_error_kind(error) == API_CANCELED)
			batch->cancel = error;
	}
}

static void
commit(void *argument)
{
	transaction_commit();
}

BatchResult
batch_run(RespSession *session, BatchKind kind, BatchClient *clients, int count)
{
	int			output_start = session->output.len;
	Batch		batch = {
		session, kind, clients, count, CurrentMemoryContext,
		AllocSetContextCreate(CurrentMemoryContext, "Redis batch", ALLOCSET_DEFAULT_SIZES),
		.output_limit = output_start + BYTES_MAX, .at.output = output_start
	};
	BatchResult result = {0};

	run_segments(&batch);
	if (batch.at.offset > 0)
		leave_client(&batch);
	api_set_patience(kind == BATCH_WRITES ? PATIENCE_BRIEF : PATIENCE_FULL);
	if (batch.segments > 0)
		result.commit_error = try_at_top_level(commit, &batch);
	api_set_patience(PATIENCE_FULL);
	result.clients = batch.at.client;
	result.commands = batch.at.commands;
	if (result.commit_error != NULL)
	{
		session->output.len = output_start;
		for (int i = 0; i < result.clients; i++)
		{
			clients[i].answered = 0;
			clients[i].output_end = output_start;
		}
	}
	MemoryContextDelete(batch.unit_context);
	return result;
}
