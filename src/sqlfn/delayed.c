/*
 * delayed.c
 *	  Delayed entries: they wait in a table, and are no part of their stream before they
 *	  are due.
 *
 *		xadd('jobs', ..., delay => '1 hour')	a row in stream.delay, id 0-7
 *		an hour later							the row is gone, and the entry is there as any other
 *
 * So reads, lags, limits and ids know nothing of them, and a million of them takes no
 * shared memory.  Both steps are a transaction each: the caller's, and the worker's
 * (worker/due.c), which calls add_due().
 *
 * The table is guarded as the others (journal/guard.c).  What writes to it here does so
 * with SQL, as its owner; all operators are named with their schema.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "commands/sequence.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "journal/journal.h"
#include "sqlfn/groupfn.h"

/* --- the table --- */

/* Run a statement as the table's owner, past the guard; SPI is connected. */
static void
run(const char *sql, int nargs, Oid *types, Datum *values, int expected)
{
	Relation	rel = strm_table_open(TABLE_DELAY, AccessShareLock);
	Oid			owner = rel->rd_rel->relowner;
	Oid			caller;
	int			context;
	int			result = 0;

	table_close(rel, NoLock);
	GetUserIdAndSecContext(&caller, &context);
	SetUserIdAndSecContext(owner, context | SECURITY_LOCAL_USERID_CHANGE);
	journal_own_write = true;
	PG_TRY();
	{
		result = SPI_execute_with_args(sql, nargs, types, values, NULL, false, 0);
	}
	PG_FINALLY();
	{
		journal_own_write = false;
	}
	PG_END_TRY();
	SetUserIdAndSecContext(caller, context);
	if (result != expected)
		elog(ERROR, "statement on delayed entries gave %d", result);
}

static Oid
id_type(void)
{
	return get_atttype(strm_table_oid(TABLE_DELAY), 1);
}

/* --- adding --- */

bool
delay_entry(Db *db, KeyArg key, bool mkstream, Datum fields, Oid fields_type, int64 delay, StreamId *id)
{
	static const char *const sql = "INSERT INTO stream.delay VALUES ($1, $2, $3, $4)";
	TimestampTz due = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), Min(delay, PG_INT64_MAX / 4000000));
	Oid			types[] = {InvalidOid, TIMESTAMPTZOID, INT8OID, fields_type};
	Datum		values[4];
	Target		t;

	while (!strm_open_read(db, key.name, key.len, PRIV_INSERT, &t))
	{
		if (!mkstream)
			return false;
		(void) strm_make(db, key.name, key.len);
		CHECK_FOR_INTERRUPTS();
	}
	types[0] = id_type();
	*id = (StreamId) {0, (uint64) nextval_internal(get_relname_relid("delay_id", strm_schema_oid()), false)};
	values[0] = PointerGetDatum(id);
	values[1] = TimestampTzGetDatum(due);
	values[2] = Int64GetDatum(t.stored_id);
	values[3] = fields;
	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	run(sql, 4, types, values, SPI_OK_INSERT);
	SPI_finish();
	strm_lifecycle_due(ms_from_timestamptz(due));
	return true;
}

/* --- the view --- */

/* may_read(name): for the view stream.delayed.  False also where the stream is gone. */
PG_FUNCTION_INFO_V1(stream_may_read);
Datum
stream_may_read(PG_FUNCTION_ARGS)
{
	Db		   *db = strm_use("view stream.delayed", false);
	KeyArg		key = arg_key(fcinfo, 0);
	Target		t;

	PG_RETURN_BOOL(strm_open_view(db, key.name, key.len, view_deadline(), &t) &&
				   strm_allowed(GetUserId(), t.rights, PRIV_SELECT));
}

enum
{
	Anum_delayed_stream = 1,
	Anum_delayed_id,
	Anum_delayed_due,
	Anum_delayed_fields
};

static Datum
column(TriggerData *data, HeapTuple row, int attnum)
{
	bool		isnull;
	Datum		value = heap_getattr(row, attnum, RelationGetDescr(data->tg_relation), &isnull);

	if (isnull)
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("columns of stream.delayed must not be null")));
	return value;
}

/*
 * INSTEAD OF UPDATE OR DELETE ON stream.delayed: an entry comes at another time, or not at
 * all.  Needs DELETE on its stream.  Only `due` can be changed.
 */
PG_FUNCTION_INFO_V1(stream_delayed_row);
Datum
stream_delayed_row(PG_FUNCTION_ARGS)
{
	TriggerData *data = (TriggerData *) fcinfo->context;
	Db		   *db = strm_use("view stream.delayed", true);
	HeapTuple	row;
	Datum		values[2];
	Oid			types[] = {InvalidOid, TIMESTAMPTZOID};
	KeyArg		key;
	Target		t;
	bool		updates;
	uint64		processed;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_INSTEAD(data->tg_event) || TRIGGER_FIRED_BY_INSERT(data->tg_event) ||
		RelationGetRelid(data->tg_relation) != get_relname_relid("delayed", strm_schema_oid()))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("delayed_row() must be called as a trigger of stream.delayed")));
	updates = TRIGGER_FIRED_BY_UPDATE(data->tg_event);
	row = updates ? data->tg_newtuple : data->tg_trigtuple;
	key = key_from_text(DatumGetTextPP(column(data, data->tg_trigtuple, Anum_delayed_stream)));
	if (!strm_open_read(db, key.name, key.len, PRIV_DELETE, &t))
		return PointerGetDatum(NULL);
	types[0] = id_type();
	values[0] = column(data, data->tg_trigtuple, Anum_delayed_id);
	values[1] = column(data, row, Anum_delayed_due);
	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	if (updates)
		run("UPDATE stream.delay SET due = $2 WHERE id OPERATOR(pg_catalog.=) $1", 2, types, values, SPI_OK_UPDATE);
	else
		run("DELETE FROM stream.delay WHERE id OPERATOR(pg_catalog.=) $1", 1, types, values, SPI_OK_DELETE);
	processed = SPI_processed;
	SPI_finish();
	if (updates)
		strm_lifecycle_due(ms_from_timestamptz(DatumGetTimestampTz(values[1])));
	return PointerGetDatum(processed > 0 ? row : NULL);
}

/* --- the time has come --- */

#define DUE_AT_ONCE		1000
#define LOCKED_MS		1000	/* after which one that was passed over is tried again */

typedef struct Due
{
	TimestampTz due;
	StreamId	id;
	KeyArg		key;			/* name NULL: the stream is gone */
	StreamFields *fields;
} Due;

typedef struct DueBatch
{
	Db		   *db;
	int64		most;
	int64		taken;
	TimestampTz now;			/* what was due then is taken, unless somebody is changing it */
} DueBatch;

static int
due_cmp(const void *a, const void *b)
{
	const Due  *x = a;
	const Due  *y = b;

	return x->due != y->due ? (x->due > y->due) - (x->due < y->due) : sid_cmp(x->id, y->id);
}

/* Add an entry, with the rights of the stream's owner: the role that has delayed it was
 * allowed to. */
static void
add_one(Db *db, const Due *d)
{
	static const StreamPos automatic = {.kind = POS_AUTO};
	Oid			caller;
	int			context;
	StreamId	id;
	bool		repeated;
	Target		t;

	if (d->key.name == NULL || !strm_open_view(db, d->key.name, d->key.len, 0, &t))
		return;
	GetUserIdAndSecContext(&caller, &context);
	SetUserIdAndSecContext(t.owner, context | SECURITY_LOCAL_USERID_CHANGE);
	(void) add_entry(db, d->key, false, &automatic, streamfields_lp(d->fields), NULL, NULL, &id, &repeated);
	SetUserIdAndSecContext(caller, context);
}

/* Take so many that are due, and add them.  What another transaction is changing is passed
 * over. */
static void
take_due(void *arg)
{
	static const char *const sql =
		"DELETE FROM stream.delay WHERE ctid OPERATOR(pg_catalog.=) ANY (ARRAY("
		"  SELECT ctid FROM stream.delay WHERE due OPERATOR(pg_catalog.<=) $1"
		"  ORDER BY due, id LIMIT $2 FOR UPDATE SKIP LOCKED)) "
		"RETURNING due, id, fields, (SELECT name FROM stream.catalog c WHERE c.id OPERATOR(pg_catalog.=) stream_id)";
	DueBatch   *b = arg;
	Oid			types[] = {TIMESTAMPTZOID, INT8OID};
	TimestampTz now = GetCurrentTimestamp();
	Datum		values[] = {TimestampTzGetDatum(now), Int64GetDatum(b->most)};
	SPITupleTable *rows;
	Due		   *due;
	int			n;

	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	run(sql, 2, types, values, SPI_OK_DELETE_RETURNING);
	rows = SPI_tuptable;
	n = (int) SPI_processed;
	due = palloc(Max(1, n) * sizeof(Due));
	for (int i = 0; i < n; i++)
	{
		bool		isnull;
		HeapTuple	row = rows->vals[i];
		Datum		name = SPI_getbinval(row, rows->tupdesc, 4, &isnull);

		due[i].key = isnull ? (KeyArg) {NULL, 0} : key_from_text(DatumGetTextPP(name));
		due[i].due = DatumGetTimestampTz(SPI_getbinval(row, rows->tupdesc, 1, &isnull));
		due[i].id = *DatumGetStreamIdP(SPI_getbinval(row, rows->tupdesc, 2, &isnull));
		due[i].fields = DatumGetStreamFieldsP(SPI_getbinval(row, rows->tupdesc, 3, &isnull));
	}
	qsort(due, n, sizeof(Due), due_cmp);
	for (int i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		add_one(b->db, &due[i]);
	}
	SPI_finish();
	b->taken = n;
	b->now = now;
}

static const char *
not_added(void *arg)
{
	return "a delayed entry was put off by a minute";
}

/* The first of them cannot be added: it must not keep the others. */
static void
put_off_first(void)
{
	Datum		values[] = {TimestampTzGetDatum(GetCurrentTimestamp())};
	Oid			types[] = {TIMESTAMPTZOID};

	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	run("UPDATE stream.delay SET due = $1 OPERATOR(pg_catalog.+) '1 minute'::pg_catalog.interval"
		" WHERE ctid OPERATOR(pg_catalog.=) ANY (ARRAY("
		"  SELECT ctid FROM stream.delay WHERE due OPERATOR(pg_catalog.<=) $1"
		"  ORDER BY due, id LIMIT 1 FOR UPDATE SKIP LOCKED))", 1, types, values, SPI_OK_UPDATE);
	SPI_finish();
}

/* When the next is due; PG_INT64_MAX: there is none. */
static TimestampTz
next_due(void)
{
	TimestampTz next = PG_INT64_MAX;
	bool		isnull = true;

	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	run("SELECT due FROM stream.delay ORDER BY due LIMIT 1", 0, NULL, NULL, SPI_OK_SELECT);
	if (SPI_processed > 0)
		next = DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	return next;
}

/*
 * add_due(batches): adds the delayed entries whose time has come, in its order; at most so
 * many thousands, NULL: all.  Result: when the next is due, NULL: none waits.
 */
PG_FUNCTION_INFO_V1(stream_add_due);
Datum
stream_add_due(PG_FUNCTION_ARGS)
{
	DueBatch	b = {.db = strm_use("delayed entries", true)};
	int64		batches = arg_int64(fcinfo, 0, PG_INT32_MAX);
	int64		left = Min(batches, PG_INT32_MAX) * DUE_AT_ONCE;
	bool		singly = false; /* one of them cannot be added: which is it? */
	TimestampTz next;

	while (left > 0)
	{
		int			usual = LockTimeout;
		ErrorData  *error;

		b.most = singly ? 1 : Min(left, DUE_AT_ONCE);
		error = strm_try(take_due, &b);
		CHECK_FOR_INTERRUPTS();
		if (error != NULL && !singly)
			FreeErrorData(error);
		else if (error != NULL)
		{
			warn_instead(error, usual, not_added, NULL);
			put_off_first();
			left--;
		}
		else if (b.taken == 0)
			break;
		else
			left -= b.taken;
		singly = singly || error != NULL;
	}
	next = next_due();
	if (next == PG_INT64_MAX)
		PG_RETURN_NULL();
	/* another transaction is changing it: the worker must not ask without pause */
	if (left > 0 && next <= b.now)
		next = TimestampTzPlusMilliseconds(b.now, LOCKED_MS);
	PG_RETURN_TIMESTAMPTZ(next);
}
