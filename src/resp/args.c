/*
 * args.c
 *	  Decoding the arguments of Redis commands.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"

#include "resp/command.h"
#include "types/idtext.h"

#define SHOWN_MAX	128
#define PATTERN_MAX	4096		/* bounds the time that one match takes */

char *
call_shown(const RespCall *call, int i)
{
	return pnstrdup(call->argv[i].data, Min(call->argv[i].len, SHOWN_MAX));
}

bool
call_mentions(const RespCall *call, const char *keyword)
{
	for (int i = 1; i < call->argc; i++)
	{
		if (call_is(call, i, keyword))
			return true;
	}
	return false;
}

/* SQL shows names as text, so they must be valid text. */
static KeyArg
verified(KeyArg name)
{
	if (!pg_verifymbstr(name.name, (int) name.len, true))
		fail("ERR names of streams, groups and consumers must be valid %s text without NUL bytes",
			 GetDatabaseEncodingName());
	return name;
}

bool
call_can_exist(const RespCall *call, int i)
{
	RespArg		name = call->argv[i];

	return name.len <= STREAM_NAME_MAX && pg_verifymbstr(name.data, (int) name.len, true);
}

KeyArg
call_key(const RespCall *call, int i)
{
	return verified(api_key(call->argv[i].data, call->argv[i].len));
}

NameArg
call_name(const RespCall *call, int i, const char *what)
{
	return verified(api_name(call->argv[i].data, call->argv[i].len, what));
}

GroupRef
call_group(RespCall *call, int i)
{
	call->subject.key = call_key(call, i);
	call->subject.name = call_name(call, i + 1, "group");
	return call->subject;
}

RespArg
call_pattern(const RespCall *call, int i)
{
	if (call->argv[i].len > PATTERN_MAX)
		fail("ERR a pattern must not be longer than %d bytes", PATTERN_MAX);
	return call->argv[i];
}

int64
call_int_min(const RespCall *call, int i, int64 min, const char *message)
{
	int64_t		value;

	if (!resp_arg_int(call->argv[i], &value) || value < min)
		fail("ERR %s", message != NULL ? message : "value is not an integer or out of range");
	return value;
}

int64
call_int(const RespCall *call, int i, const char *message)
{
	return call_int_min(call, i, PG_INT64_MIN, message);
}

bool
call_try_id(const RespCall *call, int i, StreamId *id)
{
	bool		has_seq;

	return idtext_parse(call->argv[i].data, call->argv[i].len, id, &has_seq);
}

StreamId
call_id(const RespCall *call, int i)
{
	StreamId	id;

	if (!call_try_id(call, i, &id))
		fail_id();
	return id;
}

StreamId
call_bound(const RespCall *call, int i, bool is_end)
{
	RespArg		arg = call->argv[i];
	bool		exclusive = arg.len > 0 && arg.data[0] == '(';
	bool		has_seq;
	StreamId	id;

	if (call_is(call, i, "-"))
		return STREAMID_MIN;
	if (call_is(call, i, "+"))
		return STREAMID_MAX;
	if (!idtext_parse(arg.data + exclusive, arg.len - exclusive, &id, &has_seq))
		fail_id();
	if (is_end && !has_seq)
		id.seq = PG_UINT64_MAX;
	if (exclusive && !(is_end ? sid_prev(&id) : sid_next(&id)))
		fail("ERR invalid %s ID for the interval", is_end ? "end" : "start");
	return id;
}

StreamIds *
call_try_ids(const RespCall *call, int first, int count)
{
	Size		size = offsetof(StreamIds, ids) + count * sizeof(StreamId);
	StreamIds  *ids = palloc(size);

	SET_VARSIZE(ids, size);
	ids->count = count;
	for (int i = 0; i < count; i++)
	{
		if (!call_try_id(call, first + i, &ids->ids[i]))
			return NULL;
	}
	return ids;
}

StreamIds *
call_ids(const RespCall *call, int first, int count)
{
	StreamIds  *ids = call_try_ids(call, first, count);

	if (ids == NULL)
		fail_id();
	return ids;
}

bool
call_refs(const RespCall *call, int i, Refs *refs)
{
	if (call_is(call, i, "KEEPREF"))
		*refs = REFS_KEEP;
	else if (call_is(call, i, "DELREF"))
		*refs = REFS_DELETE;
	else if (call_is(call, i, "ACKED"))
		*refs = REFS_ACKED;
	else
		return false;
	return true;
}

StreamIds *
call_id_list(const RespCall *call, int i, Refs *refs)
{
	bool		has_refs = false;
	int			first = 0;
	int64		count = 0;

	*refs = REFS_PORT_DEFAULT;
	for (; i < call->argc; i++)
	{
		if (!has_refs && call_refs(call, i, refs))
			has_refs = true;
		else if (call_option(call, i, "IDS", 1))
		{
			count = call_int_min(call, ++i, 1, "Number of IDs must be a positive integer");
			first = i + 1;
			if (count > call->argc - first)
				fail("ERR The `numids` parameter must match the number of arguments");
			i += (int) count;
		}
		else
			fail_syntax();
	}
	if (count == 0)
		fail("ERR IDS option is required");
	return call_ids(call, first, (int) count);
}
