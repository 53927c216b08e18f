/*
 * xgroup_keys.c
 *	  xgroup_keys: the busiest values of a group's key.
 */
#include "postgres.h"

#include "api/busy_keys.h"
#include "sqlfn/execute.h"
#include "sqlfn/groupfn.h"

/* xgroup_keys(key, grp, count): key, waiting, active, retrying, exact */
PG_FUNCTION_INFO_V1(stream_xgroup_keys);
Datum
stream_xgroup_keys(PG_FUNCTION_ARGS)
{
	GroupRef	group = arg_group(fcinfo);
	BusyKeys	busy;

	require_execute("xpending", "stream_xpending");
	require_execute("xrange", "stream_xrange");
	InitMaterializedSRF(fcinfo, 0);
	busy = api_busy_keys(group, arg_optional(fcinfo, 2));
	for (int i = 0; i < busy.n; i++)
	{
		const BusyKey *key = &busy.keys[i];
		Datum		values[] = {
			PointerGetDatum(key->value), Int64GetDatum(key->jobs[JOB_WAITING]),
			Int64GetDatum(key->jobs[JOB_ACTIVE]), Int64GetDatum(key->jobs[JOB_RETRYING]),
			BoolGetDatum(busy.exact)
		};
		bool		nulls[lengthof(values)] = {key->value == NULL};

		put_row(fcinfo, values, nulls);
	}
	return (Datum) 0;
}
