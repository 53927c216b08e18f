/*
 * like_citus.c
 *	  A library for test/t/like_citus.pl that is preloaded before ours, and behaves like Citus.
 *
 * Citus runs a subquery that it cannot send to the shards on its own, when the statement's run
 * begins.  It then reads the shards of this node under the statement's snapshot, although the
 * statement's plan does not list them.  Here, two settings hold the subquery and the shard's query.
 */
#include "postgres.h"

#include <limits.h>

#include "access/xact.h"
#include "executor/executor.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

PG_MODULE_MAGIC;

#if PG_VERSION_NUM >= 180000
#define RUN_PARAMS
#define RUN_ARGS
#define RUN_ONCE
#else
#define RUN_PARAMS	, bool execute_once
#define RUN_ARGS	, execute_once
#define RUN_ONCE	, true
#endif

void		_PG_init(void);		/* NOLINT: the server chooses the name */

static char *version;
static char *subquery;
static char *shard_query;
static int	nrows;

static bool
count_row(TupleTableSlot *slot, DestReceiver *self)
{
	nrows++;
	return true;
}

/* Runs a query in a hidden portal without a text, and returns the number of its rows. */
static int
run_plan(const char *sql)
{
	List	   *queries = pg_analyze_and_rewrite_fixedparams(linitial(pg_parse_query(sql)), sql,
															 NULL, 0, NULL);
	Query	   *query = linitial(queries);
	DestReceiver dest = *None_Receiver;
	Portal		portal = CreateNewPortal();

	query->canSetTag = query->commandType == CMD_SELECT;	/* a write comes from WITH */
	dest.receiveSlot = count_row;
	dest.mydest = DestCopyOut;
	nrows = 0;
	portal->visible = false;
	PortalDefineQuery(portal, NULL, "", CMDTAG_SELECT, pg_plan_queries(queries, sql, 0, NULL),
					  NULL);
	PortalStart(portal, NULL, 0, GetActiveSnapshot());
	(void) PortalRun(portal, FETCH_ALL, false RUN_ONCE, &dest, &dest, NULL);
	PortalDrop(portal, false);
	return nrows;
}

static void
run_statement(QueryDesc *desc, ScanDirection direction, uint64 count RUN_PARAMS)
{
	if (strstr(desc->sourceText, "TABLE distributed") != NULL)
	{
		int			jobs = run_plan(subquery);

		elog(NOTICE, "%d jobs, %d rows", jobs, run_plan(shard_query));
	}
	standard_ExecutorRun(desc, direction, count RUN_ARGS);
}

/* This follows the callback of stream.  Citus logs the decision of a two-phase commit here. */
static void
report_commit(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT && TransactionIdIsValid(GetTopTransactionIdIfAny()))
		elog(NOTICE, "synchronous_commit is %s",
			 GetConfigOption("synchronous_commit", false, false));
}

static void
define_setting(const char *name, char **value)
{
	DefineCustomStringVariable(name, name, NULL, value, "", PGC_USERSET, 0, NULL, NULL, NULL);
}

void
_PG_init(void)
{
	define_setting("like_citus.subquery", &subquery);
	define_setting("like_citus.shard_query", &shard_query);
	if (GetConfigOption("like_citus.anonymous", true, false) == NULL)
		define_setting("citus.version", &version);
	ExecutorRun_hook = run_statement;
	RegisterXactCallback(report_commit, NULL);
}
