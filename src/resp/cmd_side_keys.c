/*
 * cmd_side_keys.c
 *	  The commands on strings, hashes and sorted sets, and the release of redis-py's lock.
 *
 * As with streams, only a command that stores something refuses an invalid name.
 */
#include "postgres.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>

#include "common/int.h"

#include "api/expiry.h"
#include "api/side_keys.h"
#include "resp/reply.h"

/* The SHA-1 of the script that deletes a key if it holds a token, in redis-py 4.3 to 8.1. */
#define RELEASE_SCRIPT	"C3F8721CBB97F72BC19E972846BD7AAF91901658"

#define SCORE_TEXT_MAX	1024

static SideBytes
call_bytes(const RespCall *call, int i)
{
	return (SideBytes) {call->argv[i].data, call->argv[i].len};
}

static void
reply_string_value(RespCall *call, bool found, const SideBytes *value)
{
	if (found)
		reply_bulk(call, value->data, value->len);
	else
		reply_null(call);
}

/* Redis has these options, which end with NULL, so they are no syntax error. */
static void
refuse_options(const RespCall *call, int i, const char *const *options)
{
	for (; *options != NULL && i < call->argc; options++)
	{
		if (call_is(call, i, *options))
			fail("ERR %s %s is not supported", call->command->name, *options);
	}
}

/* --- strings --- */

typedef struct ExpiryOption
{
	const char *name;
	int64		unit;			/* in milliseconds */
	bool		absolute;
} ExpiryOption;

/* The option at argument i, or NULL if it sets no expiry. */
static const ExpiryOption *
expiry_option(const RespCall *call, int i)
{
	static const ExpiryOption options[] = {
		{"EX", 1000, false}, {"PX", 1, false}, {"EXAT", 1000, true}, {"PXAT", 1, true}
	};

	for (int n = 0; n < lengthof(options); n++)
	{
		if (call_option(call, i, options[n].name, 1))
			return &options[n];
	}
	return NULL;
}

/* SET key value [NX | XX] [EX seconds | PX milliseconds | EXAT seconds | PXAT milliseconds] */
void
cmd_set(RespCall *call)
{
	static const char *const unsupported[] = {
		"GET", "KEEPTTL", "IFEQ", "IFNE", "IFDEQ", "IFDNE", NULL
	};
	SideCondition condition = SIDE_ALWAYS;
	const ExpiryOption *expiry = NULL;
	int			ttl_at = 0;
	int64		deadline = 0;

	for (int i = 3; i < call->argc; i++)
	{
		const ExpiryOption *option = expiry_option(call, i);

		refuse_options(call, i, unsupported);
		if (call_is(call, i, "NX") && condition != SIDE_IF_PRESENT)
			condition = SIDE_IF_MISSING;
		else if (call_is(call, i, "XX") && condition != SIDE_IF_MISSING)
			condition = SIDE_IF_PRESENT;
		else if (option != NULL && (expiry == NULL || expiry == option))
		{
			expiry = option;
			ttl_at = ++i;
		}
		else
			fail_syntax();
	}
	if (expiry != NULL)
	{
		int64		ttl = call_int(call, ttl_at, NULL);

		if (ttl <= 0 || pg_mul_s64_overflow(ttl, expiry->unit, &ttl) ||
			pg_add_s64_overflow(ttl, expiry->absolute ? 0 : api_expiry_clock(), &deadline))
			fail("ERR invalid expire time in 'set' command");
	}
	if (api_side_set(call_key(call, 1), call_bytes(call, 2), deadline, condition))
		reply_status(call, "OK");
	else
		reply_null(call);
}

void
cmd_get(RespCall *call)
{
	SideBytes	value = {0};
	bool		found = call_can_exist(call, 1) && api_side_get(call_key(call, 1), &value);

	reply_string_value(call, found, &value);
}

void
cmd_getdel(RespCall *call)
{
	SideBytes	value = {0};
	bool		found = call_can_exist(call, 1) && api_side_take(call_key(call, 1), NULL, &value);

	reply_string_value(call, found, &value);
}

/* EVALSHA digest 1 key token.  Not NOSCRIPT for other digests, since clients then load theirs. */
void
cmd_evalsha(RespCall *call)
{
	SideBytes	token;
	SideBytes	value;

	if (!call_is(call, 1, RELEASE_SCRIPT))
		fail("ERR Lua is not supported; the only known script is the release of redis-py's Lock");
	if (call_int(call, 2, NULL) != 1 || call->argc != 5)
		fail("ERR this script takes one key and one argument");
	token = call_bytes(call, 4);
	reply_int(call, call_can_exist(call, 3) && api_side_take(call_key(call, 3), &token, &value));
}

/* --- hashes --- */

void
cmd_hset(RespCall *call)
{
	int			count = (call->argc - 2) / 2;
	SideMember *fields;

	if (call->argc % 2 != 0)
		fail_arity(call);
	fields = palloc(count * sizeof(SideMember));
	for (int i = 0; i < count; i++)
		fields[i] = (SideMember) {call_bytes(call, 2 + 2 * i), call_bytes(call, 3 + 2 * i)};
	reply_int(call, api_side_put(call_key(call, 1), SIDE_HASH, fields, count, true));
}

static void
reply_field(void *call, const SideMember *field)
{
	reply_bulk(call, field->name.data, field->name.len);
	reply_bulk(call, field->value.data, field->value.len);
}

void
cmd_hgetall(RespCall *call)
{
	int			position = reply_position(call);

	reply_map_at(call, position, call_can_exist(call, 1)
				 ? api_side_fields(call_key(call, 1), reply_field, call) : 0);
}

/* --- sorted sets --- */

/* Returns false unless all of the argument is a number.  errno tells of an overflow. */
static bool
parse_double(RespArg arg, float8 *value)
{
	char		digits[SCORE_TEXT_MAX];
	char	   *end;

	if (arg.len >= sizeof(digits))
		return false;
	memcpy(digits, arg.data, arg.len);
	digits[arg.len] = '\0';
	errno = 0;
	*value = strtod(digits, &end);
	return end == digits + arg.len && !isnan(*value);
}

static float8
call_score(const RespCall *call, int i)
{
	RespArg		arg = call->argv[i];
	float8		score;

	if (arg.len == 0 || isspace((unsigned char) arg.data[0]) || !parse_double(arg, &score) ||
		(errno == ERANGE && (isinf(score) || score == 0)))
		fail("ERR value is not a valid float");
	return score;
}

/* An inclusive bound.  `inward` is the infinity towards which "(" moves it. */
static float8
call_score_bound(const RespCall *call, int i, float8 inward, bool *empty)
{
	RespArg		arg = call->argv[i];
	bool		exclusive = arg.len > 0 && arg.data[0] == '(';
	float8		bound;

	if (!parse_double((RespArg) {arg.data + exclusive, arg.len - exclusive}, &bound))
		fail("ERR min or max is not a float");
	*empty |= exclusive && bound == inward;
	return exclusive ? nextafter(bound, inward) : bound;
}

static ScoreRange
call_score_range(const RespCall *call)
{
	bool		empty = false;
	float8		min = call_score_bound(call, 2, INFINITY, &empty);
	float8		max = call_score_bound(call, 3, -INFINITY, &empty);

	return (ScoreRange) {empty ? 1 : min, empty ? 0 : max, .count = -1};
}

/* ZADD key [NX] score member [score member ...] */
void
cmd_zadd(RespCall *call)
{
	static const char *const unsupported[] = {"XX", "GT", "LT", "CH", "INCR", NULL};
	int			first = 2;
	int			count;
	SideMember *members;

	while (first < call->argc && call_is(call, first, "NX"))
		first++;
	refuse_options(call, first, unsupported);
	count = (call->argc - first) / 2;
	if (count == 0 || (call->argc - first) % 2 != 0)
		fail_syntax();
	members = palloc(count * sizeof(SideMember));
	for (int i = 0, at = first; i < count; i++, at += 2)
		members[i] = (SideMember) {call_bytes(call, at + 1), .score = call_score(call, at)};
	reply_int(call, api_side_put(call_key(call, 1), SIDE_ZSET, members, count, first == 2));
}

static void
reply_count(RespCall *call, ScoreRange range)
{
	reply_int(call, call_can_exist(call, 1) ? api_side_count(call_key(call, 1), range) : 0);
}

void
cmd_zcard(RespCall *call)
{
	reply_count(call, (ScoreRange) {-INFINITY, INFINITY});
}

void
cmd_zcount(RespCall *call)
{
	reply_count(call, call_score_range(call));
}

typedef struct MemberArray
{
	RespCall   *call;
	bool		with_scores;
	bool		in_pairs;		/* each member and its score are an array, as in RESP3 */
} MemberArray;

static void
reply_member(void *arg, const SideMember *member)
{
	const MemberArray *array = arg;

	if (array->in_pairs)
		reply_array(array->call, 2);
	reply_bulk(array->call, member->name.data, member->name.len);
	if (array->with_scores)
		reply_double(array->call, member->score);
}

static void
end_members(const MemberArray *array, int position, int64 count)
{
	reply_array_at(array->call, position,
				   array->with_scores && !array->in_pairs ? 2 * count : count);
}

/* ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count] */
void
cmd_zrangebyscore(RespCall *call)
{
	MemberArray array = {call};
	int			position = reply_position(call);
	int64		offset = 0;
	int64		count = -1;
	ScoreRange	range;

	for (int i = 4; i < call->argc; i++)
	{
		if (call_is(call, i, "WITHSCORES"))
			array.with_scores = true;
		else if (call_option(call, i, "LIMIT", 2))
		{
			offset = call_int(call, ++i, NULL);
			count = call_int(call, ++i, NULL);
		}
		else
			fail_syntax();
	}
	array.in_pairs = array.with_scores && call->session->client.protocol == 3;
	range = call_score_range(call);
	range.offset = offset;
	range.count = offset < 0 ? 0 : count;
	end_members(&array, position, call_can_exist(call, 1)
				? api_side_range(call_key(call, 1), range, reply_member, &array) : 0);
}

/* ZPOPMIN key [count] */
void
cmd_zpopmin(RespCall *call)
{
	MemberArray array = {call, true, call->argc > 2 && call->session->client.protocol == 3};
	int			position = reply_position(call);
	int64		count = 1;

	if (call->argc > 3)
		fail_syntax();
	if (call->argc == 3)
		count = call_int_min(call, 2, 0, "value is out of range, must be positive");
	end_members(&array, position, call_can_exist(call, 1)
				? api_side_pop(call_key(call, 1), count, reply_member, &array) : 0);
}

void
cmd_zrem(RespCall *call)
{
	int			count = call->argc - 2;
	SideMember *members = palloc(count * sizeof(SideMember));

	for (int i = 0; i < count; i++)
		members[i] = (SideMember) {call_bytes(call, 2 + i)};
	reply_int(call, call_can_exist(call, 1)
			  ? api_side_remove(call_key(call, 1), members, count) : 0);
}
