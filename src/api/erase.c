/*
 * erase.c
 *	  Deleting the entries that have a given value, wherever they are, for CALL stream.erase().
 *
 * An entry moves from the delayed entries to its stream, from there to a dead-letter queue, and
 * back.  A transaction can thus add a copy of an entry that has just been deleted.  So:
 *
 *	1. Delete the matches in all those places, and commit.
 *	2. Wait for the transactions that are changing any of the streams.
 *	3. Count the matches under one snapshot, and start again unless there are none.
 *
 * A group that has been destroyed, or has got another dead-letter queue, leaves its letters behind.
 * So the queue with the default name is always searched.  Unless a group names it, it may be an
 * unrelated stream, and only the letters that give one of ours as their source are deleted there.
 *
 * The statements run as the caller, so they need the privileges of the functions that they call.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "catalog/heap.h"
#include "catalog/pg_type.h"
#include "commands/defrem.h"
#include "executor/spi.h"
#include "storage/proc.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/relcache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/common.h"
#include "api/erase.h"
#include "api/letter.h"
#include "api/queue.h"
#include "heap/heap.h"
#include "types/fieldpath.h"

#define MAX_PASSES			10
#define DEFAULT_TIMEOUT_MS	60000	/* without a lock_timeout, as in compaction */

/*
 * $1 is Erasure.streams, $2 the path, $3 the value and $4 Erasure.named.  xcapture puts a row's
 * former values under tg_old, and those of its key into tg_old_COLUMN.  Sources can share a
 * dead-letter queue.
 */
#define IN_OLD_ROW	"array_prepend('tg_old', $2)"
#define IN_OLD_KEY	"array_prepend('tg_old_' || $2[array_lower($2, 1)], " \
					"$2[array_lower($2, 1) + 1:])"
#define MATCHES		"$3 IN (fields #>> $2, fields #>> " IN_OLD_ROW ", fields #>> " IN_OLD_KEY ")"
#define OURS		"(name = $1[1] OR coalesce(fields ->> 'dead-stream', name) = ANY ($4))"
#define DELAYED		"stream.delayed WHERE stream = ANY ($4) AND " MATCHES
#define ENTRIES		"unnest($1) name, stream.xrange(name) WHERE " MATCHES

/* By id, because the view would lock its rows before it compares their fields. */
#define LOCK_DELAYED \
	"SELECT FROM stream.delayed WHERE id = ANY (ARRAY(SELECT id FROM " DELAYED ")) FOR UPDATE"

#define DELETE_DELAYED \
	"WITH gone AS (DELETE FROM " DELAYED " RETURNING id) SELECT count(*) FROM gone"

#define DELETE_ENTRIES \
	"SELECT coalesce(sum(stream.xdel(name, ids)), 0)::bigint FROM " \
	"(SELECT name, array_agg(id) AS ids FROM " ENTRIES " AND " OURS " GROUP BY name) found"

/* The first row counts the matches that are left, and the second those of other streams. */
#define COUNT_MATCHES \
	"SELECT unnest(ARRAY[(SELECT count(*) FROM " DELAYED ") + count(*) FILTER (WHERE " OURS "), " \
	"count(*) FILTER (WHERE NOT " OURS ")]) FROM " ENTRIES

#define OTHER_LETTERS	"SELECT name, id, fields FROM " ENTRIES " AND NOT " OURS

/* ANALYZE keeps samples of a foreign table, and of the tables that it is a part of. */
#define SAMPLED_TABLES \
	"WITH RECURSIVE sampled(oid) AS (SELECT c.oid FROM pg_foreign_table t " \
	"JOIN pg_class c ON c.oid = ftrelid JOIN pg_foreign_server s ON s.oid = ftserver " \
	"JOIN pg_foreign_data_wrapper w ON w.oid = srvfdw AND fdwname = 'stream' " \
	"WHERE coalesce((SELECT option_value FROM pg_options_to_table(ftoptions) " \
	"WHERE option_name = 'stream'), relname::text) = ANY ($1) " \
	"UNION SELECT inhparent FROM pg_inherits JOIN sampled ON inhrelid = oid) " \
	"SELECT oid::bigint FROM sampled ORDER BY 1"

static int64
result_row(uint64 row)
{
	bool		isnull;

	return DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, 1, &isnull));
}

static void
run_with(const char *query, int nargs, Oid *types, Datum *values)
{
	int			level = NewGUCNestLevel();

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	if (SPI_execute_with_args(query, nargs, types, values, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not run query: %s", query);
	AtEOXact_GUC(true, level);
}

static Datum
text_array(const List *names)
{
	ArrayBuildState *array = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	for (int i = 0; i < list_length(names); i++)
		(void) accumArrayResult(array, CStringGetTextDatum(list_nth(names, i)), false, TEXTOID,
								CurrentMemoryContext);
	return makeArrayResult(array, CurrentMemoryContext);
}

static void
run(const char *query, const Erasure *erasure)
{
	Oid			types[] = {TEXTARRAYOID, TEXTARRAYOID, TEXTOID, TEXTARRAYOID};
	Datum		values[] = {
		text_array(erasure->streams), erasure->path, erasure->value, text_array(erasure->named)
	};

	run_with(query, lengthof(types), types, values);
}

static int64
run_count(const char *query, const Erasure *erasure)
{
	run(query, erasure);
	return result_row(0);
}

static bool
is_listed(const List *names, const char *name)
{
	for (int i = 0; i < list_length(names); i++)
		if (strcmp(list_nth(names, i), name) == 0)
			return true;
	return false;
}

static List *
with_name(List *names, char *name)
{
	return is_listed(names, name) ? names : lappend(names, name);
}

/* Add the existing streams that have the name of a listed one's default dead-letter queue. */
static void
add_default_queues(Db *db, Erasure *erasure)
{
	for (int i = 0; i < list_length(erasure->streams); i++)
	{
		const char *name = list_nth(erasure->streams, i);
		char	   *queue = psprintf("%s" DEAD_SUFFIX, name);
		Target		t;

		if (strlen(queue) <= STREAM_NAME_MAX &&
			strm_open_read(db, queue, strlen(queue), PRIV_SELECT | PRIV_DELETE, &t))
			erasure->streams = with_name(erasure->streams, queue);
	}
}

/* A group whose stream has been renamed, so that its older dead letters have another name. */
typedef struct RenamedGroup
{
	GroupTarget target;
	GroupOrigin origin;
} RenamedGroup;

/*
 * Add the existing dead-letter queues of the listed streams, and theirs.  Returns a RenamedGroup
 * for each such group of those streams.
 */
static List *
find_streams(Erasure *erasure)
{
	Db		   *db = strm_use("stream.erase", true);
	List	   *renamed = NIL;

	for (int i = 0; i < list_length(erasure->named); i++)
	{
		char	   *name = list_nth(erasure->named, i);
		GroupView  *groups;
		Target		t;
		Target		dead;
		int			ngroups;

		if (!strm_open_read(db, name, strlen(name), PRIV_SELECT | PRIV_DELETE, &t))
			strm_raise_missing(name, strlen(name));
		erasure->streams = with_name(erasure->streams, name);
		ngroups = strm_groups_view(&t, &groups);
		for (const GroupView *g = groups; g < groups + ngroups; g++)
		{
			char	   *queue = g->dead_letter ?
				pnstrdup(g->dead_letter, g->dead_letter_len) : NULL;

			if (queue != NULL && strm_open_read(db, queue, g->dead_letter_len, 0, &dead))
				erasure->named = with_name(erasure->named, queue);
			if (g->options.origin.token != 0)
			{
				RenamedGroup *group = palloc(sizeof(RenamedGroup));

				*group = (RenamedGroup) {{t, g->name, g->len}, g->options.origin};
				renamed = lappend(renamed, group);
			}
		}
	}
	add_default_queues(db, erasure);
	return renamed;
}

static bool
is_letter_of(const List *groups, StreamId id, const StreamFields *fields)
{
	NodeEntry	e = fields_as_entry(fields);
	Letter		letter;

	e.id = id;
	for (int i = 0; i < list_length(groups); i++)
	{
		const RenamedGroup *g = list_nth(groups, i);

		if (letter_parse(&g->target, &g->origin, &e, &letter))
		{
			pfree(letter.fields);
			return true;
		}
	}
	return false;
}

/*
 * Deletes the matching letters that the groups wrote under a former name of their stream.  No more
 * of those can arrive, so the final count need not look for them.
 */
static int64
delete_renamed_letters(const Erasure *erasure, const List *groups)
{
	SPITupleTable *found;
	int64		deleted = 0;

	if (groups == NIL)
		return 0;
	run(OTHER_LETTERS, erasure);
	found = SPI_tuptable;
	for (uint64 i = 0; i < found->numvals; i++)
	{
		Oid			types[] = {TEXTOID, SPI_gettypeid(found->tupdesc, 2)};
		Datum		row[3];
		bool		nulls[3];

		heap_deform_tuple(found->vals[i], found->tupdesc, row, nulls);
		if (!is_letter_of(groups, *DatumGetStreamIdP(row[1]), DatumGetStreamFieldsP(row[2])))
			continue;
		run_with("SELECT stream.xdel($1, $2)", lengthof(types), types, row);
		deleted += result_row(0);
		SPI_freetuptable(SPI_tuptable);
	}
	SPI_freetuptable(found);
	return deleted;
}

/* The first transaction that changes the stream and began before `limit`, if any. */
static TransactionId
older_writer(const Target *t, TransactionId limit)
{
	TransactionId xid = InvalidTransactionId;

	if (!strm_lock(t->ss, t->id, LW_EXCLUSIVE))
		return xid;
	strm_merge(t->ss);
	for (EngHandle h = t->ss->parts; h != 0 && xid == InvalidTransactionId;
		 h = STRM_PTR(Part, h)->next)
	{
		Part	   *part = STRM_PTR(Part, h);

		if (TransactionIdIsValid(part->xid) && TransactionIdPrecedes(part->xid, limit))
			xid = strm_part_waitfor(t->ss, part);
	}
	strm_unlock(t->ss);
	return xid;
}

static void
wait_for_writers(const Erasure *erasure)
{
	Db		   *db = strm_use("stream.erase", true);
	TransactionId limit = ReadNextTransactionId();
	TimestampTz until = LockTimeout > 0 ? 0 :
		TimestampTzPlusMilliseconds(GetCurrentTimestamp(), DEFAULT_TIMEOUT_MS);

	for (int i = 0; i < list_length(erasure->streams); i++)
	{
		const char *name = list_nth(erasure->streams, i);
		TransactionId xid;
		Target		t;

		if (!strm_open_read(db, name, strlen(name), 0, &t))
			continue;
		while (TransactionIdIsValid(xid = older_writer(&t, limit)))
			if (!strm_wait_xact(xid, until))
				ereport(ERROR,
						(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
						 errmsg("could not finish erasing from stream \"%s\"", name),
						 errdetail("Transaction %u may still add a copy of an entry.", xid),
						 errhint("Call it again when that has ended, or raise lock_timeout.")));
	}
}

/* What others remove meanwhile needs no erasing, and would raise 40001 above READ COMMITTED. */
static void
begin_read_committed(void)
{
	SPI_commit();
	StrmAssert(!FirstSnapshotSet);
	XactIsoLevel = XACT_READ_COMMITTED;
	PushActiveSnapshot(GetTransactionSnapshot());
}

static void
restart_transaction(void)
{
	PopActiveSnapshot();
	begin_read_committed();
}

static void
report(int64 deleted, int64 kept)
{
	ereport(deleted > 0 ? NOTICE : WARNING,
			(errmsg_plural("deleted %lld matching entry", "deleted %lld matching entries", deleted,
						   (long long) deleted)));
	if (kept > 0)
		ereport(WARNING,
				(errmsg("matching dead letters of other streams were kept: %lld", (long long) kept),
				 errhint("To erase them too, call stream.erase() on the dead-letter queue.")));
}

/* Of columns, and those that CREATE STATISTICS defines.  The lock keeps ANALYZE out. */
static void
remove_statistics(Oid table)
{
	Relation	rel = try_relation_open(table, ShareUpdateExclusiveLock);
	List	   *extended;

	if (rel == NULL)
		return;
	RemoveStatistics(table, 0);
	extended = RelationGetStatExtList(rel);
	for (int i = 0; i < list_length(extended); i++)
	{
		RemoveStatisticsDataById(list_nth_oid(extended, i), false);
		RemoveStatisticsDataById(list_nth_oid(extended, i), true);
	}
	relation_close(rel, NoLock);
}

void
api_erase_matches(Erasure *erasure)
{
	int64		deleted = 0;
	List	   *renamed;

	erasure->named = list_copy(erasure->streams);
	begin_read_committed();
	renamed = find_streams(erasure);
	for (int pass = 1;; pass++)
	{
		deleted += delete_renamed_letters(erasure, renamed);
		run(LOCK_DELAYED, erasure);
		deleted += run_count(DELETE_DELAYED, erasure);
		deleted += run_count(DELETE_ENTRIES, erasure);
		restart_transaction();
		wait_for_writers(erasure);
		restart_transaction();
		renamed = find_streams(erasure);
		if (run_count(COUNT_MATCHES, erasure) == 0)
			break;
		if (pass == MAX_PASSES)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_IN_USE),
					 errmsg("matching entries keep arriving"),
					 errhint("Stop adding and redriving them, and call it again.")));
	}
	report(deleted, result_row(1));

	run(SAMPLED_TABLES, erasure);
	for (uint64 i = 0; i < SPI_processed; i++)
		remove_statistics((Oid) result_row(i));
	PopActiveSnapshot();
}
