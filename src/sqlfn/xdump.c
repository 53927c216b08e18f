/*
 * xdump.c
 *	  xdump, xrestore, xcopy, xexport, ximport.
 */
#include "postgres.h"

#include "utils/builtins.h"

#include "api/expiry.h"
#include "api/export.h"
#include "api/transfer.h"
#include "exec/advance.h"
#include "sqlfn/execute.h"
#include "sqlfn/sqlfn.h"
#include "sqlfn/xexpire.h"

/* A payload shows the entries and the pending entries list. */
static void
require_reading(void)
{
	require_execute("xrange", "stream_xrange");
	require_execute("xpending", "stream_xpending");
}

/* Installing one appends entries and creates groups. */
static void
require_installing(bool may_drop)
{
	require_execute("xadd", "stream_xadd");
	require_execute("xgroup_create", "stream_xgroup_create");
	if (may_drop)
		require_execute("xdrop", "stream_xdrop");
}

PG_FUNCTION_INFO_V1(stream_xdump);
Datum
stream_xdump(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	bytea	   *payload;

	require_reading();
	advance_note_stream();
	payload = api_dump(key, PG_ARGISNULL(1) ? NULL : text_to_cstring(PG_GETARG_TEXT_PP(1)));
	if (payload == NULL)
		PG_RETURN_NULL();
	api_warn_of_dump(key);
	PG_RETURN_BYTEA_P(payload);
}

PG_FUNCTION_INFO_V1(stream_xrestore);
Datum
stream_xrestore(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	bool		replace = arg_bool(fcinfo, 2, false);
	bytea	   *payload;

	require_installing(replace || !PG_ARGISNULL(3));
	arg_not_null(fcinfo, 1, "payload");
	payload = PG_GETARG_BYTEA_PP(1);
	api_restore(key, VARDATA_ANY(payload), VARSIZE_ANY_EXHDR(payload), replace,
				PG_ARGISNULL(3) ? 0 : arg_ttl_deadline(fcinfo, 3, api_expiry_clock()));
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_xcopy);
Datum
stream_xcopy(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	bool		replace = arg_bool(fcinfo, 2, false);

	require_reading();
	require_installing(replace);
	arg_not_null(fcinfo, 1, "newkey");
	PG_RETURN_BOOL(api_copy(key, arg_key(fcinfo, 1), replace));
}

PG_FUNCTION_INFO_V1(stream_xexport);
Datum
stream_xexport(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);

	require_execute("xdump", "stream_xdump");
	require_reading();
	advance_note_stream();
	PG_RETURN_BYTEA_P(api_export(key));
}

PG_FUNCTION_INFO_V1(stream_ximport);
Datum
stream_ximport(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	bool		replace = arg_bool(fcinfo, 2, false);
	bytea	   *export;

	require_execute("xrestore", "stream_xrestore");
	require_execute("xschedule", "stream_xschedule");
	require_installing(replace);
	arg_not_null(fcinfo, 1, "export");
	export = PG_GETARG_BYTEA_PP(1);
	api_import(key, VARDATA_ANY(export), VARSIZE_ANY_EXHDR(export), replace);
	PG_RETURN_VOID();
}
