/*
 * xtake.c
 *	  xtake and xleave, the calls of the worker libraries.
 */
#include "postgres.h"

#include "api/take.h"
#include "exec/consumption.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"
#include "sqlfn/rowstore.h"

typedef struct TakeSink
{
	RowSink		rows;
	const Take *take;
} TakeSink;

/* Without an entry, the row only reports a suspect. */
static void
put_taken(EntrySink *sink, int key, const NodeEntry *entry, const Given *given)
{
	TakeSink   *s = (TakeSink *) sink;
	Datum		values[] = {
		0, 0, 0, BoolGetDatum(s->take->more), Int64GetDatum((int64) s->take->suspect)
	};
	bool		nulls[] = {
		entry == NULL, entry == NULL, entry == NULL, false, s->take->suspect == 0
	};

	if (entry != NULL)
	{
		values[0] = PointerGetDatum(&given->id);
		values[1] = fields_buf_put(&s->rows.fields, entry);
		values[2] = Int64GetDatum((int64) given->deliveries);
	}
	rowstore_put(s->rows.rsinfo, values, nulls);
}

/* xtake(key, grp, consumer, count, suspects): id, fields, deliveries, more, suspect */
PG_FUNCTION_INFO_V1(stream_xtake);
Datum
stream_xtake(PG_FUNCTION_ARGS)
{
	Take		take = {.group = arg_group(fcinfo), .suspects = arg_optional(fcinfo, 4)};
	TakeSink	sink = {.take = &take};

	require_execute("xreadgroup", "stream_xreadgroup");
	take.consumer = arg_name(fcinfo, 2, "consumer");
	take.count = arg_count(fcinfo, 3, DEFAULT_BATCH);
	rows_begin(fcinfo, &sink.rows, &PG_GETARG_DATUM(0));
	sink.rows.sink.put = put_taken;
	if (api_take(&take, &sink.rows.sink) == 0 && take.suspect > 0)
		put_taken(&sink.rows.sink, 0, NULL, NULL);
	return (Datum) 0;
}

/* xleave(key, grp, consumer) */
PG_FUNCTION_INFO_V1(stream_xleave);
Datum
stream_xleave(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);

	require_execute("xgroup_delconsumer", "stream_xgroup_delconsumer");
	api_leave(group, arg_name(fcinfo, 2, "consumer"));
	PG_RETURN_VOID();
}
