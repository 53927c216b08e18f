/*
 * publisher.c
 *	  Asking a follower's publisher where its changes to streams end.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "utils/pg_lsn.h"
#include "utils/timeout.h"

#include "api/publisher.h"
#include "api/query.h"
#include "compat.h"
#include "xact/xact.h"

/* Only prepared transactions hold locks without a process. */
#define REPORT_QUERY \
	"SELECT lsn, fenced, coalesce((SELECT confirmed_flush_lsn FROM pg_replication_slots " \
	"WHERE slot_name = %s), '0/0'), EXISTS (SELECT FROM pg_locks " \
	"JOIN pg_database d ON d.oid = database AND datname = current_database() " \
	"WHERE pid IS NULL AND relation = 'stream.prepared'::regclass) FROM stream.last_change()"

typedef struct Request
{
	const char *conninfo;
	const char *slot;			/* quoted */
	bool		needs_password;
	WalReceiverConn *connection;
	PublisherReport *report;
} Request;

static volatile sig_atomic_t timed_out;

/* The server's connection code has no timeout of its own, but can be cancelled. */
static void
cancel_request(void)
{
	timed_out = true;
	QueryCancelPending = true;
	InterruptPending = true;
	SetLatch(MyLatch);
}

static void
run_request(void *arg)
{
	static const Oid types[] = {LSNOID, BOOLOID, LSNOID, BOOLOID};
	Request    *request = arg;
	char	   *error = "The subscription has no connection string.";
	WalRcvExecResult *result;
	TupleTableSlot *row;

	if (request->conninfo != NULL)
		request->connection = ConnectToPublisher(request->conninfo, request->needs_password,
												 "stream promote", &error);
	if (request->connection == NULL)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg_internal("%s", error)));
	result = walrcv_exec(request->connection, psprintf(REPORT_QUERY, request->slot),
						 lengthof(types), types);
	if (result->status != WALRCV_OK_TUPLES)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg_internal("%s", result->err)));
	row = MakeSingleTupleTableSlot(result->tupledesc, &TTSOpsMinimalTuple);
	if (!tuplestore_gettupleslot(result->tuplestore, true, false, row))
		ereport(ERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("its answer was empty")));
	slot_getallattrs(row);
	*request->report = (PublisherReport) {
		DatumGetLSN(row->tts_values[0]), DatumGetBool(row->tts_values[1]),
		DatumGetLSN(row->tts_values[2]), DatumGetBool(row->tts_values[3])
	};
	ExecDropSingleTupleTableSlot(row);
	walrcv_clear_result(result);
}

/* The timer runs only inside the subtransaction, which catches its cancel. */
static void
run_request_with_timeout(void *arg)
{
	static TimeoutId timer = MAX_TIMEOUTS;

	if (timer == MAX_TIMEOUTS)
		timer = RegisterTimeout(USER_TIMEOUT, cancel_request);
	if (wal_receiver_timeout > 0)
		enable_timeout_after(timer, wal_receiver_timeout);
	PG_TRY();
	{
		run_request(arg);
	}
	PG_FINALLY();
	{
		disable_timeout(timer, false);
		if (timed_out)
			QueryCancelPending = false;
	}
	PG_END_TRY();
}

const char *
publisher_ask(Oid subscription, PublisherReport *report)
{
	Request		request = {.report = report};
	ErrorData  *error;

	request.conninfo = query_value("SELECT subconninfo FROM pg_subscription WHERE oid = $1",
								   subscription);
	request.slot = query_value("SELECT quote_nullable(subslotname) FROM pg_subscription "
							   "WHERE oid = $1", subscription);
	/* The column is new in PostgreSQL 16. */
	request.needs_password =
		query_value("SELECT true FROM pg_subscription s JOIN pg_roles r ON r.oid = subowner "
					"WHERE s.oid = $1 AND to_jsonb(s) ->> 'subpasswordrequired' = 'true' "
					"AND NOT rolsuper", subscription) != NULL;
	load_file("libpqwalreceiver", false);
	timed_out = false;
	error = strm_try(run_request_with_timeout, &request);
	if (request.connection != NULL)
		walrcv_disconnect(request.connection);
	if (error == NULL)
		return NULL;
	if (timed_out)
		return "no answer within wal_receiver_timeout";
	if (error->sqlerrcode == ERRCODE_QUERY_CANCELED)
		ReThrowError(error);
	return pchomp(error->message);
}
