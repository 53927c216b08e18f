/*
 * xclaim.c
 *	  xclaim, xautoclaim: Redis' XCLAIM and XAUTOCLAIM.
 */
#include "postgres.h"

#include "api/consume.h"
#include "sqlfn/groupfn.h"
#include "sqlfn/rowstore.h"

/* Rows (id, fields) or (id, fields, deliveries) of what was claimed. */
static void
put_claimed(EntrySink *sink, int key, const NodeEntry *e, const Given *g)
{
	RowSink    *rows = (RowSink *) sink;
	Datum		values[3] = {
		PointerGetDatum(&g->id),
		e != NULL ? fields_buf_put(&rows->fields, e) : (Datum) 0,
		Int64GetDatum((int64) g->deliveries)
	};
	bool		nulls[3] = {false, e == NULL, false};

	rowstore_put(rows->rsinfo, values, nulls);
}

/*
 * xclaim(key, grp, consumer, min_idle, ids, idle, at, retrycount, force, justid,
 *		last_id): XCLAIM.
 *
 * Makes the consumer the owner of those of the ids that are pending for at
 * least min_idle.  idle, at: since when they are to count as delivered (at
 * most one of them; neither: now).  retrycount: their number of deliveries,
 * else one more, with justid as it is.  force: entries that are not pending
 * become so.  last_id: raises the group's cursor.
 *
 * Rows (id, fields) of what was claimed, in the order of the ids; with justid
 * fields are NULL.  Records of entries that are gone are removed.  22023,
 * 22004, 42704, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xclaim);
Datum
stream_xclaim(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	ClaimRequest request = {.at = arg_optional(fcinfo, 6), .retrycount = arg_optional(fcinfo, 7)};
	RowSink		rows = {{put_claimed}, (ReturnSetInfo *) fcinfo->resultinfo};

	arg_claim(fcinfo, 2, 3, 9, &request.spec);
	request.idle = arg_duration(fcinfo, 5, "idle");
	request.spec.force = arg_bool(fcinfo, 8, false);
	if (!PG_ARGISNULL(10))
		request.spec.last_id = PG_GETARG_STREAMID(10);
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	api_claim(group, arg_ids(fcinfo, 4, false), &request, &rows.sink);
	return (Datum) 0;
}

/*
 * xautoclaim(key, grp, consumer, min_idle, start, count, justid): XAUTOCLAIM.
 *
 * Claims, from start on in order of id, up to count entries pending for at
 * least min_idle.  It looks on until there are so many or the end is reached,
 * so that no cursor is needed.
 *
 * Rows (id, fields, deliveries), deliveries as before; with justid fields are
 * NULL.  22023, 22004, 42704, 42622, 42501, 53200.
 */
PG_FUNCTION_INFO_V1(stream_xautoclaim);
Datum
stream_xautoclaim(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	StreamId	start = PG_ARGISNULL(4) ? STREAMID_MIN : streampos_start(PG_GETARG_STREAMPOS(4));
	RowSink		rows = {{put_claimed}, (ReturnSetInfo *) fcinfo->resultinfo};
	ClaimSpec	spec;

	arg_claim(fcinfo, 2, 3, 6, &spec);
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	api_autoclaim(group, spec, start, arg_optional(fcinfo, 5), &rows.sink);
	return (Datum) 0;
}
