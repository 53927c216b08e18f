/*
 * xreclaim.c
 *	  xreclaim, xreclaim_all: pending entries back to the group, and those
 *	  delivered too often to another stream.
 */
#include "postgres.h"

#include "api/consume.h"
#include "sqlfn/groupfn.h"

/*
 * xreclaim(key, grp, min_idle, max_deliveries, dead_letter, count).  Not in
 * Redis.
 *
 * Entries pending for at least min_idle are released, so that the next plain
 * read delivers them.  Those delivered max_deliveries times or more are moved
 * to the stream dead_letter, with the fields dead-stream, dead-group, dead-id,
 * dead-deliveries and dead-consumer added.  NULL: as the group's policy says;
 * max_deliveries 0: no limit; count NULL: all of them.
 *
 * Result: one row (released, dead).  If there are dead letters, the caller
 * needs INSERT on the stream dead_letter.  If the policy names it, the owner
 * of the group's stream needs that instead.  22023, 42704, 42622, 42501,
 * 53200.
 */
PG_FUNCTION_INFO_V1(stream_xreclaim);
Datum
stream_xreclaim(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	ReclaimRequest request = {
		.min_idle = arg_duration(fcinfo, 2, "min_idle"),
		.max_deliveries = arg_optional(fcinfo, 3),
		.count = arg_optional(fcinfo, 5)
	};
	Reclaimed	r;
	Datum		values[2];
	bool		nulls[2] = {false, false};

	if (!PG_ARGISNULL(4))
		request.dead_letter = key_from_text(PG_GETARG_TEXT_PP(4));
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	r = api_reclaim(group, &request);
	values[0] = Int64GetDatum(r.released);
	values[1] = Int64GetDatum(r.dead);
	put_row(fcinfo, values, nulls);
	return (Datum) 0;
}

static void
put_reclaimed(void *fcinfo, GroupRef group, Reclaimed r)
{
	Datum		values[] = {
		name_datum(group.key.name, group.key.len), name_datum(group.name.name, group.name.len),
		Int64GetDatum(r.released), Int64GetDatum(r.dead)
	};
	bool		nulls[4] = {false};

	put_row(fcinfo, values, nulls);
}

/*
 * xreclaim_all(): xreclaim of every group that has a retry policy, in
 * every stream the caller may work with groups of.
 *
 * Rows (key, grp, released, dead), a row a group; a WARNING for one where it
 * failed.
 */
PG_FUNCTION_INFO_V1(stream_xreclaim_all);
Datum
stream_xreclaim_all(PG_FUNCTION_ARGS)
{
	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	api_reclaim_all(put_reclaimed, fcinfo);
	return (Datum) 0;
}
