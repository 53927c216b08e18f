/*
 * jobs_delayed.c
 *	  The delayed entries of one stream, as jobs.
 *
 * A condition on the name does not pass the security barrier of stream.delayed, so a query of that
 * view reads the entries of all streams.  This queries the table instead, as its owner.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "optimizer/cost.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/common.h"
#include "api/jobs_delayed.h"
#include "heap/delay_table.h"
#include "heap/rewrite.h"
#include "heap/rows.h"

#define ROWS_AT_ONCE	100

/* OFFSET 0 keeps the planner from walking an index over all streams for the sake of its order. */
#define QUERY(condition, order) \
	"SELECT * FROM (SELECT id, due, stream_id, fields, dedup_key FROM stream.delay " \
	"WHERE stream_id OPERATOR(pg_catalog.=) $1 " condition " OFFSET 0) d " \
	"ORDER BY " order " LIMIT $2"

typedef struct DelayedQuery
{
	int64		stream_id;
	int64		count;
	const JobRange *range;
	const JobInfo *after;
	Oid			id_type;
	Portal		cursor;
} DelayedQuery;

static void
connect_spi(void)
{
	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
}

static void
set_for_query(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
}

void
query_delay_table(Relation rel, void (*work) (void *arg), void *arg)
{
	int			level = NewGUCNestLevel();

	set_for_query("enable_seqscan", "off");
	if (!enable_indexscan)
		set_for_query("enable_indexscan", "on");
	if (!enable_tidscan)
		set_for_query("enable_tidscan", "on");
	run_as(rel->rd_rel->relowner, work, arg);
	AtEOXact_GUC(true, level);
}

void
delayed_check_view(void)
{
	connect_spi();
	if (SPI_execute("SELECT stream, id, due, fields FROM stream.delayed LIMIT 0", true, 0) < 0)
		elog(ERROR, "could not query stream.delayed");
	SPI_finish();
}

/* Open the table, and activate a snapshot that sees its rows. */
static Relation
begin_read(void)
{
	Relation	rel = strm_table_open(TABLE_DELAY, AccessShareLock);
	Snapshot	snapshot = rewrite_safe_snapshot(rel, GetActiveSnapshot());

	PushActiveSnapshot(snapshot);
	UnregisterSnapshot(snapshot);
	return rel;
}

static void
end_read(Relation rel)
{
	PopActiveSnapshot();
	table_close(rel, NoLock);
}

static const char *
query_text(const DelayedQuery *query)
{
	const JobRange *range = query->range;

	if (range == NULL && query->after == NULL)
		return QUERY("", "due, id");
	if (range == NULL)
		return QUERY("AND (due, id) OPERATOR(pg_catalog.>) ($5, $3)", "due, id");
	return QUERY("AND id OPERATOR(pg_catalog.>=) $3 AND id OPERATOR(pg_catalog.<=) $4", "id");
}

static void
open_cursor(void *arg)
{
	DelayedQuery *query = arg;
	JobInfo		after = query->after != NULL ? *query->after : (JobInfo) {0};
	JobRange	range = query->range != NULL ? *query->range : (JobRange) {after.id};
	Oid			types[] = {INT8OID, INT8OID, query->id_type, query->id_type, TIMESTAMPTZOID};
	Datum		values[] = {
		Int64GetDatum(query->stream_id), Int64GetDatum(query->count),
		PointerGetDatum(&range.start), PointerGetDatum(&range.stop), TimestampTzGetDatum(after.due)
	};

	query->cursor = SPI_cursor_open_with_args(NULL, query_text(query), lengthof(types), types,
											  values, NULL, true, CURSOR_OPT_NO_SCROLL);
}

static void
emit_row(HeapTuple row, TupleDesc desc, JobEmit emit, void *arg)
{
	bool		isnull;
	JobInfo		job = {.state = JOB_DELAYED};

	job.id = *(StreamId *) DatumGetPointer(SPI_getbinval(row, desc, Anum_delay_id, &isnull));
	job.due = DatumGetTimestampTz(SPI_getbinval(row, desc, Anum_delay_due, &isnull));
	job.fields = DatumGetStreamFieldsP(SPI_getbinval(row, desc, Anum_delay_fields, &isnull));
	job.dedup_key = SPI_getvalue(row, desc, Anum_delay_dedup_key);
	emit(arg, &job);
}

/* All indexes look alike to the planner when the statistics say that there are no rows. */
static bool
emit_by_id(Relation rel, int64 stream_id, StreamId id, JobEmit emit, void *arg)
{
	HeapTuple	row = delay_find(rel, id, GetActiveSnapshot());
	TupleDesc	desc = RelationGetDescr(rel);
	bool		isnull;
	bool		found;

	if (row == NULL)
		return false;
	found = DatumGetInt64(SPI_getbinval(row, desc, Anum_delay_stream_id, &isnull)) == stream_id;
	if (found)
		emit_row(row, desc, emit, arg);
	heap_freetuple(row);
	return found;
}

static int64
emit_by_query(Relation rel, DelayedQuery query, JobEmit emit, void *arg)
{
	MemoryContext row_context;
	uint64		fetched;
	int64		n = 0;

	connect_spi();
	row_context = AllocSetContextCreate(CurrentMemoryContext, "stream delayed job",
										ALLOCSET_DEFAULT_SIZES);
	query_delay_table(rel, open_cursor, &query);
	do
	{
		SPITupleTable *rows;

		SPI_cursor_fetch(query.cursor, true, ROWS_AT_ONCE);
		rows = SPI_tuptable;
		fetched = SPI_processed;
		for (uint64 i = 0; i < fetched; i++)
		{
			MemoryContext outer = MemoryContextSwitchTo(row_context);

			emit_row(rows->vals[i], rows->tupdesc, emit, arg);
			MemoryContextSwitchTo(outer);
			MemoryContextReset(row_context);
		}
		SPI_freetuptable(rows);
		n += (int64) fetched;
	} while (fetched == ROWS_AT_ONCE);
	SPI_cursor_close(query.cursor);
	SPI_finish();
	return n;
}

int64
delayed_jobs(const Target *t, const JobRange *range, const JobInfo *after, int64 count,
			 JobEmit emit, void *arg)
{
	Relation	rel = begin_read();
	DelayedQuery query = {
		t->stored_id, count, range, after, SPI_gettypeid(RelationGetDescr(rel), Anum_delay_id)
	};
	int64		n;

	if (range != NULL && sid_cmp(range->start, range->stop) == 0)
		n = count > 0 && emit_by_id(rel, t->stored_id, range->start, emit, arg);
	else
		n = emit_by_query(rel, query, emit, arg);
	end_read(rel);
	return n;
}

/* The argument is the stream's number, and is replaced by the result. */
static void
count_rows(void *arg)
{
	static SPIPlanPtr plan;
	int64	   *n = arg;
	Oid			type = INT8OID;
	Datum		value = Int64GetDatum(*n);
	bool		isnull;

	if (plan == NULL)
	{
		SPIPlanPtr	fresh = SPI_prepare("SELECT pg_catalog.count(*) FROM stream.delay "
										"WHERE stream_id OPERATOR(pg_catalog.=) $1", 1, &type);

		if (fresh == NULL || SPI_keepplan(fresh) != 0)
			elog(ERROR, "could not prepare a query of stream.delay");
		plan = fresh;
	}
	if (SPI_execute_plan(plan, &value, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not query stream.delay");
	*n = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
}

int64
delayed_count(int64 stream_id)
{
	Relation	rel = begin_read();
	int64		n = stream_id;

	connect_spi();
	query_delay_table(rel, count_rows, &n);
	SPI_finish();
	end_read(rel);
	return n;
}
