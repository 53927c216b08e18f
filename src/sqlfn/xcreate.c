/*
 * xcreate.c
 *	  xcreate, xdrop, xsetid, xcfgset, xrename.
 */
#include "postgres.h"

#include "utils/timestamp.h"

#include "api/admin.h"
#include "sqlfn/execute.h"
#include "sqlfn/sqlfn.h"

/*
 * xcreate(key, if_not_exists): an empty stream.  False if it was there and
 * that was allowed, else 42710.
 */
PG_FUNCTION_INFO_V1(stream_xcreate);
Datum
stream_xcreate(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(api_create("xcreate()", arg_key(fcinfo, 0), arg_bool(fcinfo, 1, false)));
}

/*
 * xdrop(key): DEL.  False if it was not there.
 */
PG_FUNCTION_INFO_V1(stream_xdrop);
Datum
stream_xdrop(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(api_drop(arg_key(fcinfo, 0)));
}

/*
 * xsetid(key, last_id, entries_added, max_deleted_id).  42704, 22023; 0A000
 * for what cannot be done after a removal in one transaction.
 */
PG_FUNCTION_INFO_V1(stream_xsetid);
Datum
stream_xsetid(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	arg_not_null(fcinfo, 1, "last_id");
	api_set_id(key, PG_GETARG_STREAMID(1), arg_optional(fcinfo, 2),
			   PG_ARGISNULL(3) ? NULL : DatumGetStreamIdP(PG_GETARG_DATUM(3)));
	PG_RETURN_VOID();
}

/* The options of xcfgset, whose two signatures differ in the position of idmp_duration. */
static ConfigChange
config_args(FunctionCallInfo fcinfo, int idmp_duration)
{
	return (ConfigChange) {
		.idmp_duration = arg_duration(fcinfo, idmp_duration, "idmp_duration"),
		.idmp_maxsize = arg_optional(fcinfo, 2),
		.node_max_bytes = arg_optional(fcinfo, 3),
		.node_max_entries = arg_optional(fcinfo, 4),
		.maxlen = arg_optional(fcinfo, 5),
		.maxage = arg_given(fcinfo, 6) ? PG_GETARG_INTERVAL_P(6) : NULL,
		.maxbytes = arg_optional(fcinfo, 7),
		.refs = arg_given(fcinfo, 8) ? (int) arg_refs(fcinfo, 8) : -1,
		.delete_acked = arg_given(fcinfo, 9) ? PG_GETARG_BOOL(9) : -1
	};
}

/*
 * xcfgset(key, idmp_duration, idmp_maxsize, node_max_bytes, node_max_entries,
 *		maxlen, maxage, maxbytes, refs, delete_acked).
 *
 * The limits are kept by every add; with refs ACKED they stop at what a group needs.
 * delete_acked: an entry goes with the last acknowledgement.  42704, 22023.
 */
PG_FUNCTION_INFO_V1(stream_xcfgset);
Datum
stream_xcfgset(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	ConfigChange change = config_args(fcinfo, 1);

	api_configure(key, &change);
	PG_RETURN_VOID();
}

/* The same with publish in second place, and idmp_duration last. */
PG_FUNCTION_INFO_V1(stream_xcfgset_publish);
Datum
stream_xcfgset_publish(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	ConfigChange change = config_args(fcinfo, 10);

	require_execute("xcfgset", "stream_xcfgset");
	change.publish = (OptInt) {arg_given(fcinfo, 1), arg_bool(fcinfo, 1, false)};
	api_configure(key, &change);
	PG_RETURN_VOID();
}

/*
 * xrename(key, newkey): RENAMENX.  42704, 42710, 42501.
 */
PG_FUNCTION_INFO_V1(stream_xrename);
Datum
stream_xrename(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	arg_not_null(fcinfo, 1, "newkey");
	api_rename(key, arg_key(fcinfo, 1));
	PG_RETURN_VOID();
}
