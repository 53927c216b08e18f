/*
 * call_fold.c
 *	  CALL stream.fold(), which saves all changed streams at once, CALL stream.compact(), and
 *	  the view stream.folds, which tells of the last round.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "funcapi.h"
#include "nodes/parsenodes.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/erase.h"
#include "api/inspect.h"
#include "api/maintain.h"
#include "api/publish.h"
#include "fold/fold.h"
#include "sqlfn/sqlfn.h"

static void
next_transaction(void)
{
	SPI_commit();
}

/* Check that the procedure may checkpoint and commit, and connect to SPI. */
static Db  *
begin_call(FunctionCallInfo fcinfo, const char *name)
{
	Db		   *db = api_use(name, true);

	if (!strm_can_fold())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the extension's objects are of a version that cannot save streams"),
				 errhint("Use ALTER EXTENSION stream UPDATE.")));
	if (fcinfo->context == NULL || !IsA(fcinfo->context, CallContext) ||
		((CallContext *) fcinfo->context)->atomic || IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("%s cannot run inside a transaction block", name),
				 errhint("Call it by itself.")));
	if (SPI_connect_ext(SPI_OPT_NONATOMIC) != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	api_finish_overdue(next_transaction);
	return db;
}

static void
end_call(void)
{
	api_empty_outbox();
	next_transaction();
	SPI_finish();
}

PG_FUNCTION_INFO_V1(stream_fold);
Datum
stream_fold(PG_FUNCTION_ARGS)
{
	(void) fold_round(begin_call(fcinfo, "stream.fold"), next_transaction, true);
	end_call();
	PG_RETURN_VOID();
}

/* compact(key) */
PG_FUNCTION_INFO_V1(stream_compact);
Datum
stream_compact(PG_FUNCTION_ARGS)
{
	KeyArg		key = arg_key(fcinfo, 0);
	Db		   *db;
	StreamRef	ref;
	bool		exists;

	/* The argument may not outlive a commit. */
	key.name = pnstrdup(key.name, key.len);
	db = begin_call(fcinfo, "stream.compact");

	/* A procedure may have removed entries in the transaction that it calls from. */
	next_transaction();
	PushActiveSnapshot(GetTransactionSnapshot());
	exists = api_erase_begin(key, &ref);
	PopActiveSnapshot();
	next_transaction();
	fold_compact(db, exists ? &ref : NULL, next_transaction);
	end_call();
	PG_RETURN_VOID();
}

#define FOLDS_COLUMNS	9

/* One row.  Nothing of a stream is shown but a number, so anybody may look. */
PG_FUNCTION_INFO_V1(stream_folds_rows);
Datum
stream_folds_rows(PG_FUNCTION_ARGS)
{
	Db		   *db = api_use_for_view("view stream.folds");
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	Datum		values[FOLDS_COLUMNS];
	bool		nulls[FOLDS_COLUMNS] = {false};
	uint64		written;
	FoldReport	r;

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	if (db == NULL)
		return (Datum) 0;
	written = pg_atomic_read_u64(&db->written);
	LWLockAcquire(strm_registry_lock(), LW_SHARED);
	r = db->report;
	LWLockRelease(strm_registry_lock());

	values[0] = Int64GetDatum((int64) fold_journal_size());
	values[1] = Int64GetDatum((int64) (written - Min(written, r.covered)));
	values[2] = TimestampTzGetDatum(r.begun);
	values[3] = DirectFunctionCall2(timestamp_mi, TimestampGetDatum(r.us), TimestampGetDatum(0));
	values[4] = Int64GetDatum((int64) r.streams);
	values[5] = Int64GetDatum((int64) r.bytes);
	nulls[2] = nulls[3] = nulls[4] = nulls[5] = r.begun == 0;
	values[6] = CStringGetTextDatum(r.held);
	nulls[6] = r.held[0] == '\0';
	values[7] = TimestampTzGetDatum(r.failed);
	values[8] = CStringGetTextDatum(r.error);
	nulls[7] = nulls[8] = r.failed == 0;
	tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	return (Datum) 0;
}
