/*
 * follow.c
 *	  CALL stream.follow() and CALL stream.promote().
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "nodes/parsenodes.h"

#include "api/follow.h"

static void
run_connected(void (*command) (void), int options)
{
	if (SPI_connect_ext(options) != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	command();
	SPI_finish();
}

PG_FUNCTION_INFO_V1(stream_follow);
Datum
stream_follow(PG_FUNCTION_ARGS)
{
	run_connected(api_follow, 0);
	PG_RETURN_VOID();
}

PG_FUNCTION_INFO_V1(stream_promote);
Datum
stream_promote(PG_FUNCTION_ARGS)
{
	const CallContext *call = (const CallContext *) fcinfo->context;

	if (call == NULL || !IsA(call, CallContext) || call->atomic || IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("stream.promote cannot run inside a transaction block"),
				 errhint("Call it by itself.")));
	run_connected(api_promote, SPI_OPT_NONATOMIC);
	PG_RETURN_VOID();
}
