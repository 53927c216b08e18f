/*
 * publisher.c
 *	  Asking a subscription's publisher who it is, and where its changes to streams end.
 */
#include "postgres.h"

#include "catalog/pg_subscription.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "fmgr.h"
#include "foreign/foreign.h"
#include "miscadmin.h"
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/pg_lsn.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "api/publisher.h"
#include "api/query.h"
#include "compat.h"
#include "xact/xact.h"

#define SLOT_POSITION \
	"coalesce((SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = %s), '0/0')"

/* Only prepared transactions hold locks without a process. */
#define REPORT_QUERY \
	"SELECT lsn, fenced, " SLOT_POSITION ", EXISTS (SELECT FROM pg_locks " \
	"JOIN pg_database d ON d.oid = database AND datname = current_database() " \
	"WHERE pid IS NULL AND relation = 'stream.prepared'::regclass) FROM stream.last_change()"

/* The control file's timeline lags behind a promotion. */
#define IDENTITY_QUERY \
	"SELECT system_identifier, d.oid, CASE WHEN pg_is_in_recovery() THEN 0 " \
	"ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END, " \
	SLOT_POSITION " FROM pg_control_system(), pg_database d WHERE datname = current_database()"

#define FIRST_USE_QUERY	"SELECT coalesce(min(since), 'infinity') FROM stream.in_use"

/* The function is new in 0.6.0, and needs no privilege on the extension's tables. */
#define STORED_IDENTITY_QUERY	"SELECT coalesce(encode(stream.stored_identity(), 'hex'), '')"

#define STREAMS_QUERY	"SELECT array(SELECT ARRAY[id::text, name]::text FROM stream.catalog)::text"

/*
 * Publications add up, so each kind of change needs one that sends all of it.  Truncations are not
 * needed.  The arguments are the publications, and a condition for requiring the tables at all.
 */
#define FILTER_QUERY \
	"WITH sent AS MATERIALIZED (SELECT c.oid, pubinsert, pubupdate, pubdelete, " \
	"rowfilter IS NULL AND attnames @> ARRAY(SELECT attname FROM pg_attribute " \
	"WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS whole " \
	"FROM pg_publication JOIN pg_publication_tables USING (pubname) JOIN pg_class c " \
	"ON relname = tablename AND relnamespace = 'stream'::regnamespace " \
	"WHERE schemaname = 'stream' AND pubname = ANY (%s::name[])) " \
	"SELECT coalesce(min(t.oid::regclass::text COLLATE \"C\"), '') FROM " FOLLOWED_TABLES " t " \
	"WHERE %s AND (SELECT bool_or(pubinsert) AND bool_or(pubupdate) AND bool_or(pubdelete) " \
	"FROM sent WHERE sent.oid = t.oid AND whole) IS NOT TRUE"

#define MAX_COLUMNS		4

/* A query for one row without nulls. */
typedef struct Request
{
	const char *query;
	int			ncolumns;
	Oid			types[MAX_COLUMNS];
	Datum		values[MAX_COLUMNS];
	Oid			subscription;
	const CreateSubscriptionStmt *planned;	/* instead, if it is yet to be created */
	bool		needs_password;
	WalReceiverConn *connection;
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

/* This can fail if a foreign server is named, for example for lack of a user mapping. */
static const char *
connection_string(const Request *request)
{
	Subscription *subscription;

	if (request->planned != NULL)
		return PlannedConninfo(request->planned);
	subscription = GetSubscription(request->subscription, true);
	if (subscription != NULL)
		return SubscriptionConninfo(subscription);
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT), errmsg("the subscription has been dropped")));
}

static void
run_request(void *arg)
{
	Request    *request = arg;
	char	   *error = NULL;
	WalRcvExecResult *result;
	TupleTableSlot *row;

	request->connection = ConnectToPublisher(connection_string(request), request->needs_password,
											 "stream promote", &error);
	if (request->connection == NULL)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg_internal("%s", error)));
	result = walrcv_exec(request->connection, request->query, request->ncolumns, request->types);
	if (result->status != WALRCV_OK_TUPLES)
		ereport(ERROR, (errcode(ERRCODE_CONNECTION_FAILURE), errmsg_internal("%s", result->err)));
	row = MakeSingleTupleTableSlot(result->tupledesc, &TTSOpsMinimalTuple);
	if (!tuplestore_gettupleslot(result->tuplestore, true, false, row))
		ereport(ERROR, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("its answer was empty")));
	slot_getallattrs(row);
	for (int i = 0; i < request->ncolumns; i++)
	{
		Form_pg_attribute column = TupleDescAttr(result->tupledesc, i);

		if (row->tts_isnull[i])
			ereport(ERROR,
					(errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("its answer had a null value")));
		request->values[i] = datumCopy(row->tts_values[i], column->attbyval, column->attlen);
	}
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

static const char *
send_request(Request *request)
{
	ErrorData  *error;

	load_file("libpqwalreceiver", false);
	timed_out = false;
	error = strm_try(run_request_with_timeout, request);
	if (request->connection != NULL)
		walrcv_disconnect(request->connection);
	if (error == NULL)
		return NULL;
	if (timed_out)
		return "no answer within wal_receiver_timeout";
	if (error->sqlerrcode == ERRCODE_QUERY_CANCELED)
		ReThrowError(error);
	return pchomp(error->message);
}

static const char *
ask(Oid subscription, Request *request)
{
	request->subscription = subscription;
	/* The column is new in PostgreSQL 16. */
	request->needs_password =
		query_value("SELECT true FROM pg_subscription s JOIN pg_roles r ON r.oid = subowner "
					"WHERE s.oid = $1 AND to_jsonb(s) ->> 'subpasswordrequired' = 'true' "
					"AND NOT rolsuper", subscription) != NULL;
	return send_request(request);
}

/* A column of the subscription, as an SQL literal.  NULL also if it has been dropped. */
static const char *
quoted_column(Oid subscription, const char *column)
{
	return query_value(psprintf("SELECT quote_nullable((SELECT %s FROM pg_subscription "
								"WHERE oid = $1))", column), subscription);
}

static const char *
quoted_slot(Oid subscription)
{
	return quoted_column(subscription, "subslotname");
}

const char *
publisher_ask(Oid subscription, PublisherReport *report)
{
	Request		request = {
		psprintf(REPORT_QUERY, quoted_slot(subscription)), 4, {LSNOID, BOOLOID, LSNOID, BOOLOID}
	};
	const char *failure = ask(subscription, &request);
	const Datum *v = request.values;

	if (failure == NULL)
		*report = (PublisherReport) {
			DatumGetLSN(v[0]), DatumGetBool(v[1]), DatumGetLSN(v[2]), DatumGetBool(v[3])
		};
	return failure;
}

const char *
publisher_identify(Oid subscription, PublisherIdentity *identity)
{
	Request		request = {
		psprintf(IDENTITY_QUERY, quoted_slot(subscription)), 4, {INT8OID, OIDOID, INT4OID, LSNOID}
	};
	const char *failure = ask(subscription, &request);
	const Datum *v = request.values;

	if (failure == NULL)
		*identity = (PublisherIdentity) {
			DatumGetUInt64(v[0]), DatumGetObjectId(v[1]), DatumGetUInt32(v[2]), DatumGetLSN(v[3])
		};
	return failure;
}

const char *
publisher_first_use(Oid subscription, TimestampTz *since)
{
	Request		request = {FIRST_USE_QUERY, 1, {TIMESTAMPTZOID}};
	const char *failure = ask(subscription, &request);

	if (failure == NULL)
		*since = DatumGetTimestampTz(request.values[0]);
	return failure;
}

static const char *
ask_text(Oid subscription, const char *query, const char **answer)
{
	Request		request = {query, 1, {TEXTOID}};
	const char *failure = ask(subscription, &request);

	if (failure == NULL)
		*answer = TextDatumGetCString(request.values[0]);
	return failure;
}

const char *
publisher_stored_identity(Oid subscription, const char **identity)
{
	return ask_text(subscription, STORED_IDENTITY_QUERY, identity);
}

const char *
publisher_streams(Oid subscription, const char **streams)
{
	return ask_text(subscription, STREAMS_QUERY, streams);
}

static const char *
describe_filter(const Request *answered)
{
	const char *table = TextDatumGetCString(answered->values[0]);

	if (table[0] == '\0')
		return NULL;
	return psprintf("The publication leaves out rows, columns or kinds of changes "
					"of table \"%s\".", table);
}

const char *
publisher_filter(Oid subscription, const char **filter)
{
	const char *publications = quoted_column(subscription, "subpublications");
	Request		request = {psprintf(FILTER_QUERY, publications, "true"), 1, {TEXTOID}};
	const char *failure = ask(subscription, &request);

	*filter = failure == NULL ? describe_filter(&request) : NULL;
	return failure;
}

const char *
publisher_filter_before(const CreateSubscriptionStmt *stmt)
{
	const List *publications = stmt->publication;
	Request		request = {.ncolumns = 1, .types = {TEXTOID}, .planned = stmt};
	StringInfoData names;

	initStringInfo(&names);
	for (int i = 0; i < list_length(publications); i++)
		appendStringInfo(&names, "%s%s", i == 0 ? "ARRAY[" : ", ",
						 quote_literal_cstr(strVal(list_nth(publications, i))));
	appendStringInfoChar(&names, ']');
	request.query = psprintf(FILTER_QUERY, names.data,
							 "EXISTS (SELECT FROM sent WHERE oid IN " FOLLOWED_TABLES ")");
	return send_request(&request) == NULL ? describe_filter(&request) : NULL;
}
