/*
 * xdrop.c
 *	  xdrop, xsetid, xrename.
 */
#include "postgres.h"

#include "api/admin.h"
#include "sqlfn/sqlfn.h"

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
