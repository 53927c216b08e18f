/*
 * isolation.c
 *	  What keeps a command or a block apart from other clients and from SQL writers.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "api/errors.h"
#include "api/gates.h"
#include "api/horizon.h"
#include "resp/isolation.h"
#include "resp/lock_watch.h"
#include "resp/transaction.h"

/* The options of XADD end before this argument. */
#define XADD_OPTIONS_END	12

/* An earlier deadline counts as a deletion.  Clients that refresh a later one must not wait. */
#define EXPIRES_SOON_MS		1000

/* A stream whose entries the current block reads. */
typedef struct ReadKey
{
	uint64		hash;			/* of its name */
	bool		awaited;		/* a command has waited for its horizon */
	bool		bounded;		/* a later command stops at the horizon of the read */
	bool		replaced;
	bool		has_horizon;
	StreamId	horizon;
} ReadKey;

typedef struct KeyRange
{
	int			first;
	int			end;
} KeyRange;

static HTAB *read_keys;			/* in the transaction's memory; NULL: there are none */
static bool has_waited;
static bool flushes;			/* the block has a FLUSHDB */

static KeyRange
keys_of(const RespCall *call)
{
	const RespCommand *command = call->command;

	if (call_has(call, CMD_BLOCKS))
	{
		ReadOutline read = read_outline(call);

		return (KeyRange) {read.first_key, read.first_key + read.nkeys};
	}
	if (command->run == cmd_evalsha)
		return (KeyRange) {3, Min(4, call->argc)};
	if (command->first_key == 0)
		return (KeyRange) {0, 0};
	return (KeyRange) {
		command->first_key, command->last_key < 0 ? call->argc : command->last_key + 1
	};
}

/* This may also find a field that is spelled like one of the options. */
static bool
xadd_has(const RespCall *call, const char *option, const char *other)
{
	for (int i = 2; i < Min(call->argc, XADD_OPTIONS_END) && !call_is(call, i, "*"); i++)
	{
		if (call_is(call, i, option) || call_is(call, i, other))
			return true;
	}
	return false;
}

/* --- gates --- */

static bool
reads_only_new(const RespCall *call)
{
	ReadOutline read = read_outline(call);

	for (int i = read.first_key + read.nkeys; read.nkeys > 0 && i < call->argc; i++)
	{
		if (!call_is(call, i, ">"))
			return false;
	}
	return !read.has_claim;
}

static int
gates_of(const RespCall *call)
{
	if (call_runs(call, cmd_xadd) && !xadd_has(call, "ACKED", "DELREF"))
		return GATE_ENTRIES;
	if (call_runs(call, cmd_xack))
		return GATE_ACKS;
	if (call_runs(call, cmd_xreadgroup) && reads_only_new(call))
		return GATE_DELIVERIES;
	if (call_has(call, CMD_GROUPS_ONLY))
		return GATE_GROUPS;
	return call_has(call, CMD_PLAIN_READ) ? 0 : GATE_ALL;
}

void
isolation_want(const RespCall *call, int gates)
{
	KeyRange	keys = keys_of(call);

	if (call->command->run == cmd_flushdb)
		api_gates_want_owned();
	gates |= gates_of(call);
	for (int i = keys.first; gates != 0 && i < keys.end; i++)
		api_gates_want(call_raw_key(call, i), gates);
}

uint64
isolation_busy_gate(const ErrorData *error)
{
	if (api_error_kind(error) == API_CANCELED && lock_watch_cancelled())
		return api_gates_failed(false);
	return api_error_kind(error) == API_TRANSIENT ? api_gates_failed(true) : 0;
}

uint64
isolation_stamp(const RespCall *call)
{
	KeyRange	keys = call_has(call, CMD_PLAIN_READ) && !call->in_exec ? keys_of(call)
		: (KeyRange) {0, 0};
	uint64		stamp = 0;

	for (int i = keys.first; i < keys.end; i++)
		stamp = hash_combine64(stamp, api_removal_stamp(call_raw_key(call, i)));
	return stamp;
}

/* --- the horizon --- */

static bool
is_range(const RespCall *call)
{
	return call_runs(call, cmd_xrange) || call_runs(call, cmd_xrevrange);
}

bool
isolation_awaits(const RespCall *call)
{
	if (call_runs(call, cmd_xgroup_create) || call_runs(call, cmd_xgroup_setid))
		return call_is(call, 4, "$");
	return is_range(call);
}

void
isolation_await_end(KeyArg key)
{
	(void) api_await_horizon(&(RangeArgs) {key, STREAMID_MIN, STREAMID_MAX, true}, false);
}

/* --- blocks --- */

static ReadKey *
find_read_key(KeyArg key, HASHACTION action)
{
	uint64		hash = hash_bytes_extended((const unsigned char *) key.name, (int) key.len, 0);
	HASHCTL		options = {
		.keysize = sizeof(hash), .entrysize = sizeof(ReadKey), .hcxt = TopTransactionContext
	};
	ReadKey    *entry;
	bool		found;

	if (read_keys == NULL && action == HASH_FIND)
		return NULL;
	if (read_keys == NULL)
		read_keys = hash_create("Redis block", 8, &options, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	entry = hash_search(read_keys, &hash, action, &found);
	if (entry != NULL && !found)
		*entry = (ReadKey) {.hash = hash};
	return entry;
}

/* What the command does to the entries of the key at argument i. */
static EntryUse
use_of(const RespCall *call, int i)
{
	EntryUse	use = call->command->entries;

	if (use == ENTRIES_COPIED)
		return i == call->command->first_key ? ENTRIES_READ : ENTRIES_DROPPED;
	if (use == ENTRIES_EXPIRED)
		return call_expires_within(call, EXPIRES_SOON_MS) ? ENTRIES_DROPPED : ENTRIES_IGNORED;
	if (use == ENTRIES_ADDED)
		return xadd_has(call, "MAXLEN", "MINID") ? ENTRIES_BOUNDED : ENTRIES_IGNORED;
	return use;
}

/* A hold also gets a DEL past busy SQL writers, for whom its block would be repeated forever. */
static bool
needs_hold(const RespCall *call, int i, const ReadKey *key)
{
	if (key == NULL)
		return has_waited && call_runs(call, cmd_del);
	return flushes || use_of(call, i) == ENTRIES_DROPPED;
}

static void
wait_for_sql(void *argument)
{
	const RespCall *call = argument;
	KeyRange	keys = keys_of(call);

	statement_begin();
	for (int i = keys.first; i < keys.end; i++)
	{
		KeyArg		name = call_raw_key(call, i);
		ReadKey    *key = find_read_key(name, HASH_FIND);

		if (!call_can_exist(call, i))
			continue;
		if (isolation_awaits(call))
			isolation_await_end(name);
		if (needs_hold(call, i, key))
			api_hold(name, key != NULL);
	}
	statement_end();
}

/* Note what the command does to one of its keys.  Returns whether it has to wait for SQL first. */
static bool
note_use(const RespCall *call, int i)
{
	HASHACTION	action = use_of(call, i) == ENTRIES_READ ? HASH_ENTER : HASH_FIND;
	ReadKey    *key = find_read_key(call_raw_key(call, i), action);
	bool		holds = needs_hold(call, i, key);
	bool		awaits = isolation_awaits(call) && (key == NULL || !key->awaited);

	if (key == NULL)
		return holds || awaits;
	key->replaced |= holds;
	key->bounded |= use_of(call, i) == ENTRIES_BOUNDED;
	key->awaited |= awaits;
	return holds || awaits;
}

void
isolation_begin(bool repeated, bool has_flushdb)
{
	flushes = has_flushdb;
	read_keys = NULL;
	has_waited = repeated;
}

/* A command that is not allowed fails later, in its place. */
void
isolation_prepare(RespCall *call)
{
	KeyRange	keys = keys_of(call);
	bool		waits = false;
	ErrorData  *error;

	for (int i = keys.first; i < keys.end; i++)
		waits |= note_use(call, i);
	if (!waits || call->session->client.database_denied)
		return;
	error = api_try(wait_for_sql, call);
	if (error != NULL && ends_block(call, error))
		ReThrowError(error);
}

void
isolation_note_read(const RespCall *call, KeyArg key, const StreamId *horizon)
{
	ReadKey    *read = call->in_exec ? find_read_key(key, HASH_FIND) : NULL;

	if (read == NULL || !read->bounded || read->replaced || read->has_horizon)
		return;
	read->horizon = horizon != NULL ? *horizon : api_horizon(key);
	read->has_horizon = true;
}

/* A range finds its own horizon, since its wait replaces the snapshot. */
void
isolation_note_reads(const RespCall *call)
{
	KeyRange	keys = call->in_exec && read_keys != NULL ? keys_of(call) : (KeyRange) {0, 0};

	for (int i = keys.first; i < keys.end; i++)
	{
		if (use_of(call, i) == ENTRIES_READ && !is_range(call) && call_can_exist(call, i))
			isolation_note_read(call, call_raw_key(call, i), NULL);
	}
}

const StreamId *
isolation_seen(const RespCall *call, KeyArg key)
{
	const ReadKey *read = call->in_exec ? find_read_key(key, HASH_FIND) : NULL;

	return read != NULL && read->has_horizon ? &read->horizon : NULL;
}
