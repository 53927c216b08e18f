/*
 * follow.c
 *	  Following another database by logical replication, and switching over.
 *
 * These are the checks of the subscription; load/follower.c handles the tables.  They use SQL,
 * which is more stable across server versions than the replication internals.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_subscription.h"
#include "catalog/pg_subscription_rel.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/latch.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "storage/procarray.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "api/follow.h"
#include "load/follower.h"
#include "store/tasks.h"

#define POLL_MS		5

/* A follower needs what a dump has, with the journal in its own tables, and the encoding. */
#define FOLLOWED_TABLES \
	"(SELECT c.oid FROM pg_extension e JOIN pg_class c ON c.oid = ANY (e.extconfig) " \
	"WHERE e.extname = 'stream' AND c.relkind = 'r' AND c.relname <> 'journal_dump' " \
	"UNION SELECT unnest('{stream.journal_0,stream.journal_1,stream.encoding}'::regclass[])::oid)"

#define ANY_SUBSCRIPTION \
	"SELECT srsubid FROM pg_subscription_rel WHERE srrelid IN " FOLLOWED_TABLES " ORDER BY 1"

#define START_OVER	"Start over in a new database."

/* Why a subscription, $1, does not allow promotion: the first value that a query returns. */
typedef struct Obstacle
{
	const char *query;
	const char *hint;
} Obstacle;

static const Obstacle obstacles[] = {
	{
		"SELECT 'The subscription that delivered the streams has been dropped.' "
		"WHERE NOT EXISTS (SELECT FROM pg_subscription WHERE oid = $1)",
		START_OVER
	},
	{
		"SELECT format('Table \"%s\" is not part of the subscription.', t.oid::regclass) "
		"FROM " FOLLOWED_TABLES " t "
		"WHERE t.oid NOT IN (SELECT srrelid FROM pg_subscription_rel WHERE srsubid = $1)",
		"Publish FOR ALL TABLES with the same extension version, and refresh the subscription."
	},
	{
		"SELECT format('The initial copy of table \"%s\" has not finished.', srrelid::regclass) "
		"FROM pg_subscription_rel WHERE srsubid = $1 AND srsubstate <> 'r'",
		"Keep the subscription enabled until all rows of pg_subscription_rel have state r. "
		"If that does not happen, see the server log."
	},
	{
		"SELECT format('Table \"%s\" was subscribed to with copy_data = false.', "
		"srrelid::regclass) FROM pg_subscription_rel "
		"WHERE srsubid = $1 AND srsublsn IS NULL AND srrelid IN " FOLLOWED_TABLES,
		START_OVER
	},
	{
		/* The column is new in PostgreSQL 16. */
		"SELECT format('Subscription \"%s\" has origin = none.', subname) "
		"FROM pg_subscription s WHERE oid = $1 AND to_jsonb(s) ->> 'suborigin' = 'none'",
		"It skips what the publisher receives from its own subscriptions. If there are none, set "
		"origin = any. Otherwise start over in a new database."
	},
	{
		"SELECT format('Subscription \"%s\" is enabled.', subname) "
		"FROM pg_subscription WHERE oid = $1 AND subenabled",
		"Stop the publisher's clients, let it catch up, and use ALTER SUBSCRIPTION ... DISABLE."
	}
};

/* These can change until its workers have exited. */
static const Obstacle late_obstacles[] = {
	{
		"SELECT format('Replicated transaction \"%s\" is still prepared.', gid) "
		"FROM pg_prepared_xacts WHERE starts_with(gid, format('pg_gid_%s_', $1))",
		"End it on the publisher, and enable the subscription until it has caught up."
	},
	{
		"SELECT format('Generation %s of the journal is missing.', s.piece) FROM stream.state s "
		"WHERE s.stream_id = -1 AND NOT EXISTS (SELECT FROM stream.journal_0 j "
		"WHERE j.num IS NULL AND j.piece_set = 0 AND j.piece = s.piece) "
		"OR s.stream_id = -2 AND NOT EXISTS (SELECT FROM stream.journal_1 j "
		"WHERE j.num IS NULL AND j.piece_set = 0 AND j.piece = s.piece)",
		"Publish all rows and all kinds of changes. " START_OVER
	}
};

/*
 * Sequences are not replicated.  Starting from the clock also keeps clear of the ids that the
 * publisher has finished with, which clients may still hold.
 */
#define SET_DELAY_ID \
	"SELECT setval('stream.delay_id', greatest(split_part(max(id)::text, '-', 2)::bigint, " \
	"(extract(epoch FROM clock_timestamp()) * 1000000)::bigint)) FROM stream.delay"

/* The first value of the result, or NULL.  It sees the latest commits at any isolation level. */
static char *
first_value(const char *query, Oid subscription)
{
	Oid			type = OIDOID;
	Datum		value = ObjectIdGetDatum(subscription);
	int			level = NewGUCNestLevel();
	SPIPlanPtr	plan;

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	plan = SPI_prepare(query, 1, &type);
	if (plan == NULL ||
		SPI_execute_snapshot(plan, &value, NULL, GetLatestSnapshot(), InvalidSnapshot, false, false,
							 1) != SPI_OK_SELECT)
		elog(ERROR, "could not run query: %s", query);
	SPI_freeplan(plan);
	AtEOXact_GUC(true, level);
	if (SPI_processed == 0)
		return NULL;
	return SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
}

static Db *
open_database(const char *command)
{
	if (!superuser())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be superuser to call %s", command)));
	if (!strm_shmem_ready())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("stream must be loaded at server start"),
				 errhint("Add stream to shared_preload_libraries and restart the server.")));
	PreventCommandIfReadOnly(command);
	return strm_db_get(MyDatabaseId, strm_catalog_oid());
}

void
api_follow(void)
{
	follower_begin(open_database("stream.follow"));
	if (first_value(ANY_SUBSCRIPTION, InvalidOid) != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("a subscription already includes the tables of extension \"stream\""),
				 errdetail("It has discarded their rows so far."),
				 errhint("Call stream.follow() before CREATE SUBSCRIPTION.")));
}

bool
api_is_follower(void)
{
	return follower_state().following;
}

/* Rollbacks leave gaps in the journal's numbers too, so promotion could not tell. */
void
api_check_skip(Oid subscription)
{
	XLogRecPtr	lsn;

	if (!strm_repair && api_is_follower() &&
		GetSubscriptionRelState(subscription, strm_catalog_oid(), &lsn) != SUBREL_STATE_UNKNOWN)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot skip a transaction of the subscription that delivers streams"),
				 errdetail("Its changes to streams would be lost, and promotion would not notice."),
				 errhint("Resolve the conflict in the follower's tables. If the transaction "
						 "changed no stream, set stream.repair = on to skip it.")));
}

static void
refuse_promotion(const char *detail, const char *hint)
{
	if (detail != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot promote this database"),
				 errdetail_internal("%s", detail), errhint("%s", hint)));
}

static Oid
followed_subscription(void)
{
	Follower	state = follower_state();
	const char *any;

	if (!state.following)
		refuse_promotion("It is not a follower.",
						 "Call stream.follow() in a new database before CREATE SUBSCRIPTION.");
	if (state.mixed)
		refuse_promotion("It has streams from more than one subscription.", START_OVER);
	if (OidIsValid(state.subscription))
		return state.subscription;
	any = first_value(ANY_SUBSCRIPTION, InvalidOid);
	if (any == NULL)
		refuse_promotion("No subscription includes the tables of the extension.",
						 "Subscribe to a publication FOR ALL TABLES.");
	return any != NULL ? atooid(any) : InvalidOid;
}

/* A worker finishes its transaction first.  Before PostgreSQL 16, DISABLE does not wake it. */
static void
wait_for_workers(Oid subscription)
{
	const char *pid;

	while ((pid = first_value("SELECT pid FROM pg_stat_subscription "
							  "WHERE subid = $1 AND pid IS NOT NULL", subscription)) != NULL)
	{
		PGPROC	   *worker = BackendPidGetProc(pg_strtoint32(pid));

		if (worker != NULL)
			SetLatch(&worker->procLatch);
		SPI_freetuptable(SPI_tuptable);
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

void
api_promote(void)
{
	Db		   *db = open_database("stream.promote");
	Oid			subscription = followed_subscription();

	/* Keeps it disabled. */
	LockSharedObject(SubscriptionRelationId, subscription, 0, AccessShareLock);
	for (Size i = 0; i < lengthof(obstacles); i++)
		refuse_promotion(first_value(obstacles[i].query, subscription), obstacles[i].hint);
	wait_for_workers(subscription);
	if (followed_subscription() != subscription)
		refuse_promotion("Another subscription has just delivered streams.", START_OVER);
	for (Size i = 0; i < lengthof(late_obstacles); i++)
		refuse_promotion(first_value(late_obstacles[i].query, subscription),
						 late_obstacles[i].hint);
	(void) first_value(SET_DELAY_ID, InvalidOid);

	PushActiveSnapshot(GetTransactionSnapshot());
	follower_end(db);
	PopActiveSnapshot();
	SPI_commit();

	PushActiveSnapshot(GetTransactionSnapshot());
	journal_load(db);
	PopActiveSnapshot();
	(void) strm_worker_want(db->dboid, WORKER_FOLD);
}
