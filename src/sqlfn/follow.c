/*
 * follow.c
 *	  The procedures of a switchover, and the functions behind the views of logical replication.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "funcapi.h"
#include "nodes/parsenodes.h"
#include "utils/pg_lsn.h"
#include "utils/tuplestore.h"

#include "api/fence.h"
#include "api/follow.h"
#include "api/publish.h"

static void
connect_spi(int options)
{
	if (SPI_connect_ext(options) != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
}

/* For a procedure that commits. */
static void
connect_nonatomic(FunctionCallInfo fcinfo, const char *name)
{
	const CallContext *call = (const CallContext *) fcinfo->context;

	if (call == NULL || !IsA(call, CallContext) || call->atomic || IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run inside a transaction block", name),
				 errhint("Call it by itself.")));
	connect_spi(SPI_OPT_NONATOMIC);
}

PG_FUNCTION_INFO_V1(stream_follow);
Datum
stream_follow(PG_FUNCTION_ARGS)
{
	connect_spi(0);
	api_follow();
	SPI_finish();
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_promote);
Datum
stream_promote(PG_FUNCTION_ARGS)
{
	connect_nonatomic(fcinfo, "stream.promote");
	api_promote(false);
	SPI_finish();
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_force_promote);
Datum
stream_force_promote(PG_FUNCTION_ARGS)
{
	connect_nonatomic(fcinfo, "stream.force_promote");
	api_promote(true);
	SPI_finish();
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_fence);
Datum
stream_fence(PG_FUNCTION_ARGS)
{
	connect_nonatomic(fcinfo, "stream.fence");
	api_fence();
	SPI_finish();
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_unfence);
Datum
stream_unfence(PG_FUNCTION_ARGS)
{
	connect_nonatomic(fcinfo, "stream.unfence");
	api_unfence();
	SPI_finish();
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_last_change);
Datum
stream_last_change(PG_FUNCTION_ARGS)
{
	bool		fenced;
	XLogRecPtr	lsn = api_last_change(&fenced);
	Datum		values[] = {LSNGetDatum(lsn), BoolGetDatum(fenced)};
	bool		nulls[] = {false, false};
	TupleDesc	desc;

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE)
		elog(ERROR, "return type must be a row type");
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls));
}

PG_FUNCTION_INFO_V1(stream_following_rows);
Datum
stream_following_rows(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	Oid			subscription;
	XLogRecPtr	applied;
	bool		following;

	InitMaterializedSRF(fcinfo, 0);
	connect_spi(0);
	following = api_following(&subscription, &applied);
	SPI_finish();
	if (following)
	{
		Datum		values[] = {ObjectIdGetDatum(subscription), LSNGetDatum(applied)};
		bool		nulls[] = {!OidIsValid(subscription), applied == InvalidXLogRecPtr};

		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	return (Datum) 0;
}

PG_FUNCTION_INFO_V1(stream_filter_admits);
Datum
stream_filter_admits(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(api_filter_admits(PG_GETARG_OID(0), PG_GETARG_TEXT_P(1)));
}
