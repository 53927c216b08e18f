/*
 * xpending.c
 *	  xpending, xpending_summary: Redis' XPENDING.
 *
 * Both need SELECT on the stream; a stream or group that is missing is 42704.
 */
#include "postgres.h"

#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/jsonb.h"
#include "utils/numeric.h"

#include "api/inspect.h"
#include "api/pending.h"
#include "sqlfn/groupfn.h"

/* {"consumer": pending, ...} of the consumers that have any. */
static Datum
pending_by_consumer(ConsumerView *views, int n)
{
	JsonbInState state = {0};

	pushJsonbValue(&state, WJB_BEGIN_OBJECT, NULL);
	for (int i = 0; i < n; i++)
	{
		JsonbValue	name = {.type = jbvString};
		JsonbValue	pending = {.type = jbvNumeric};

		if (views[i].pending == 0)
			continue;
		name.val.string.val = views[i].name;
		name.val.string.len = (int) views[i].len;
		pending.val.numeric = int64_to_numeric((int64) views[i].pending);
		pushJsonbValue(&state, WJB_KEY, &name);
		pushJsonbValue(&state, WJB_VALUE, &pending);
	}
	pushJsonbValue(&state, WJB_END_OBJECT, NULL);
	return JsonbPGetDatum(JsonbValueToJsonb(state.result));
}

/*
 * xpending_summary(key, grp): XPENDING without a range.
 *
 * Result: one row (pending, min_id, max_id, consumers).  These are: how many
 * entries are pending, the released included; the least and the greatest id,
 * and how many each consumer has.  The last three are NULL if there are none.
 * 42704, 42622, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xpending_summary);
Datum
stream_xpending_summary(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	ConsumerView *consumers;
	int			n;
	GroupView	v;
	Datum		values[4] = {0};
	bool		nulls[4] = {false};

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	n = api_pending_summary(group, &v, &consumers);
	values[0] = Int64GetDatum((int64) v.pending);
	nulls[1] = nulls[2] = nulls[3] = v.pending == 0;
	if (v.pending > 0)
	{
		values[1] = PointerGetDatum(&v.min_id);
		values[2] = PointerGetDatum(&v.max_id);
		values[3] = pending_by_consumer(consumers, n);
	}
	put_row(fcinfo, values, nulls);
	return (Datum) 0;
}

static void
put_record(void *fcinfo, const PendingView *row, uint64 now)
{
	Datum		values[PENDING_COLUMNS];
	bool		nulls[PENDING_COLUMNS];

	pending_row(row, now, values, nulls);
	put_row(fcinfo, values, nulls);
}

/*
 * xpending(key, grp, start, stop, count, consumer, min_idle): XPENDING of a
 * range.
 *
 * count: rows; NULL is all, not positive none.  consumer: of this one only.
 * min_idle: pending for at least so long; released ones always are.
 *
 * Rows (id, consumer, idle, deliveries) in order of id; consumer and idle are
 * NULL of released ones.  22023, 42704, 42622, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xpending);
Datum
stream_xpending(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	StreamId	from = PG_ARGISNULL(2) ? STREAMID_MIN : streampos_start(PG_GETARG_STREAMPOS(2));
	StreamId	to = PG_ARGISNULL(3) ? STREAMID_MAX : streampos_stop(PG_GETARG_STREAMPOS(3));
	int64		count = arg_int64(fcinfo, 4, PG_INT64_MAX);
	bool		of_consumer = !PG_ARGISNULL(5);
	NameArg		consumer = of_consumer ? arg_name(fcinfo, 5, "consumer") : (NameArg) {0};
	uint64		min_idle = (uint64) Max(0, arg_duration(fcinfo, 6, "min_idle"));

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	(void) api_each_pending(group, &(PendingRequest) {from, to, count, consumer, min_idle}, put_record, fcinfo);
	return (Datum) 0;
}
