/*
 * xexpire.c
 *	  xexpire, xexpireat, xpersist, xttl.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "api/expiry.h"
#include "sqlfn/execute.h"
#include "sqlfn/sqlfn.h"
#include "sqlfn/xexpire.h"

static int
condition_flag(const char *word)
{
	static const struct
	{
		const char *word;
		int			flag;
	}			conditions[] = {
		{"NX", EXPIRE_NX}, {"XX", EXPIRE_XX}, {"GT", EXPIRE_GT}, {"LT", EXPIRE_LT}
	};

	for (int i = 0; i < lengthof(conditions); i++)
		if (pg_strcasecmp(word, conditions[i].word) == 0)
			return conditions[i].flag;
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
			 errmsg("unrecognized condition \"%s\"", word),
			 errhint("Use NX, XX, GT, LT or \"XX LT\".")));
	pg_unreachable();
}

static int
arg_conditions(FunctionCallInfo fcinfo, int n)
{
	int			flags = 0;
	char	   *word;
	char	   *space;

	if (PG_ARGISNULL(n))
		return 0;
	word = text_to_cstring(PG_GETARG_TEXT_PP(n));
	for (; (space = strchr(word, ' ')) != NULL; word = space + 1)
	{
		*space = '\0';
		flags |= condition_flag(word);
	}
	return flags | condition_flag(word);
}

static int64
deadline_of_time(TimestampTz at)
{
	if (TIMESTAMP_IS_NOEND(at))
		ereport(ERROR,
				(errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
				 errmsg("a stream cannot expire at infinity"),
				 errhint("Use xpersist() to remove its time to live.")));
	return Max((int64) ms_from_timestamptz(at), 1);
}

int64
arg_ttl_deadline(FunctionCallInfo fcinfo, int n, int64 now)
{
	Datum		from = TimestampTzGetDatum(timestamptz_from_ms(now));
	Datum		at = DirectFunctionCall2(timestamptz_pl_interval, from, PG_GETARG_DATUM(n));

	return deadline_of_time(DatumGetTimestampTz(at));
}

PG_FUNCTION_INFO_V1(stream_xexpire);
Datum
stream_xexpire(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	int64		now = api_expiry_clock();

	require_execute("xdrop", "stream_xdrop");
	arg_not_null(fcinfo, 1, "ttl");
	PG_RETURN_BOOL(api_expire_in(key, arg_ttl_deadline(fcinfo, 1, now) - now,
								 arg_conditions(fcinfo, 2)));
}

PG_FUNCTION_INFO_V1(stream_xexpireat);
Datum
stream_xexpireat(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	require_execute("xdrop", "stream_xdrop");
	arg_not_null(fcinfo, 1, "at");
	PG_RETURN_BOOL(api_expire_at(key, deadline_of_time(PG_GETARG_TIMESTAMPTZ(1)),
								 arg_conditions(fcinfo, 2)));
}

PG_FUNCTION_INFO_V1(stream_xpersist);
Datum
stream_xpersist(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(api_persist(arg_key(fcinfo, 0)));
}

PG_FUNCTION_INFO_V1(stream_xttl);
Datum
stream_xttl(PG_FUNCTION_ARGS)
{
	int64		ttl = api_ttl(arg_key(fcinfo, 0));

	if (ttl < 0)
		PG_RETURN_NULL();
	return interval_from_ms((uint64) ttl);
}
