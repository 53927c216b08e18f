/*
 * xdel.c
 *	  xdel, xtrim: Redis' XDEL and XTRIM.
 *
 * A missing stream has nothing to remove: 0.
 */
#include "postgres.h"

#include "api/discard.h"
#include "sqlfn/sqlfn.h"

/*
 * xdel(key, VARIADIC ids): how many of them were there.
 */
PG_FUNCTION_INFO_V1(stream_xdel);
Datum
stream_xdel(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	const StreamIds *ids = arg_ids(fcinfo, 1, true);
	int64		deleted = api_delete(key, ids);

	if (deleted == 0)
		api_hint_discard(key, ids);
	PG_RETURN_INT64(deleted);
}

/*
 * xtrim(key, maxlen, minid, approx, trim_limit, refs): how many entries go.
 */
PG_FUNCTION_INFO_V1(stream_xtrim);
Datum
stream_xtrim(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	TrimSpec	trim;

	PG_RETURN_INT64(api_trim_explicitly(key, arg_trim(fcinfo, 1, &trim) ? &trim : NULL));
}
