/*
 * consumption.c
 *	  Following the rows of consuming calls through the executor.
 *
 * A consuming call (xconsume, or a group read with noack) delivers a batch, but the commit must
 * finish only the entries whose rows the executor took.
 *
 * 1. Before the read, the call looks up its route through the plan (route.c).  A plan that would
 *	  repeat rows, or drop them after a buffer, is rejected.
 * 2. After each run of the executor and at each rescan, the position of the calling node
 *	  (position.c) is written to the call's receipt.
 * 3. When the query ends or the node calls again, the other entries are released.
 *
 * Four callers fetch more rows than they use, and are handled here as well:
 *
 * - A PL/pgSQL FOR loop prefetches, so it is given one row at a time.
 * - EXECUTE ... INTO fetches all rows, so it is stopped after the first, like SELECT INTO.
 * - A commit stores the rest of a held cursor, so the cursor ends there.
 * - A wrapper, which is a set-returning function whose result is that of a consuming query, stores
 *	 all rows.  It counts as a buffer in the plan of its caller.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "executor/executor.h"
#include "lib/ilist.h"
#include "tcop/pquery.h"

#include "compat.h"
#include "exec/consumption.h"
#include "exec/pl_statement.h"
#include "exec/route.h"

/* The sizes of PL/pgSQL's first and later fetches when it prefetches. */
#define FIRST_PREFETCH	10
#define LATER_PREFETCH	50

/* A query that has made a consuming call, itself or through a function.  Lives in its memory. */
typedef struct Consumption
{
	dlist_node	link;
	MemoryContextCallback on_free;
	const EState *estate;
	const char *command;
	List	   *sites;
	List	   *receipts;
	bool		returns_jobs;	/* false: it only uses the value of a function that consumes */
	bool		one_to_one;		/* see Route */
	bool		fills_buffer;	/* the plan of the calling query takes all its rows at once */
	bool		row_by_row;		/* a prefetch was cut short */
	bool		complete;		/* it has reached its end */
	int64		delivered;		/* rows in all its receipts */
	uint64		returned;
	uint64		buffered;		/* rows in buffers, which are lost unless it returns them */
	const PlanState *loop;		/* Route.loop of the latest call that had one, */
	uint32		outer_row;		/* and a hash of its outer row at that time */
} Consumption;

/* A place in the plan where the call is made. */
typedef struct Site
{
	Position	position;
	bool		buffered;		/* its rows count in Consumption.buffered */
	bool		sees_rescan;	/* on_rescan is registered */
} Site;

/* A run of the executor, for any query. */
typedef struct Run
{
	struct Run *caller;
	QueryDesc  *desc;
	DestReceiver *dest;
	uint64		count;
	Consumption *query;			/* NULL: it has made no consuming call so far */
	bool		first_only;		/* its caller asks for all rows, but uses one */
	bool		relayed;		/* a loop copies its rows to a function's result */
	bool		only_returns;	/* no part of it, such as a writing CTE, uses the rows up */
} Run;

static ExecutorRun_hook_type next_run;
static ExecutorFinish_hook_type next_finish;
static dlist_head queries = DLIST_STATIC_INIT(queries);
static Run *current;
static ExecProcNodeMtd function_scan;	/* the server's method, which it does not export */

static void resume(Consumption *query);

/* --- queries and runs --- */

static Consumption *
find_query(const QueryDesc *desc)
{
	dlist_iter	iter;

	dlist_foreach(iter, &queries)
	{
		Consumption *query = dlist_container(Consumption, link, iter.cur);

		if (query->estate == desc->estate)
			return query;
	}
	return NULL;
}

static void
forget_query(void *query)
{
	dlist_delete(&((Consumption *) query)->link);
}

static Consumption *
query_of(Run *run, const char *command)
{
	EState	   *estate = run->desc->estate;
	Consumption *query = run->query;

	if (query != NULL)
		return query;
	query = MemoryContextAllocZero(estate->es_query_cxt, sizeof(Consumption));
	query->estate = estate;
	query->command = command;
	query->one_to_one = true;
	query->on_free = (MemoryContextCallback) {forget_query, query};
	MemoryContextRegisterResetCallback(estate->es_query_cxt, &query->on_free);
	dlist_push_head(&queries, &query->link);
	run->query = query;
	return query;
}

static List *
append(const Consumption *query, List *list, void *item)
{
	MemoryContext before = MemoryContextSwitchTo(query->estate->es_query_cxt);

	list = lappend(list, item);
	MemoryContextSwitchTo(before);
	return list;
}

static bool
is_portal(const Run *run)
{
	return ActivePortal != NULL && ActivePortal->queryDesc == run->desc;
}

/* Is the run storing the rest of a cursor, because the transaction ends? */
static bool
is_being_held(const Run *run)
{
	return is_portal(run) && ActivePortal->holdStore != NULL;
}

/* Does the query only compute the result of a function that another query has called? */
static bool
is_function_result(const Run *run)
{
	const PlannedStmt *stmt = run->desc->plannedstmt;

	if (run->caller == NULL || stmt->commandType != CMD_SELECT ||
		(stmt->hasModifyingCTE && !run->only_returns))
		return false;
	return is_portal(run) ? run->relayed
		: run->dest->mydest == DestSQLFunction || run->dest->mydest == DestTuplestore;
}

/* Does that function store its whole result before it returns a row? */
static bool
stores_result(const Run *run)
{
	return run->count == 0 || run->relayed;
}

/* --- rejecting queries --- */

static void
refuse_receipts(const Consumption *query)
{
	ListCell   *lc;

	if (query == NULL)
		return;
	foreach(lc, query->receipts)
	{
		receipt_refuse(lfirst(lc));
	}
}

pg_noreturn static void
reject_buffer(const Consumption *query, const char *command)
{
	refuse_receipts(query);
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("query would discard entries that %s has consumed", command),
			 errdetail("A sort, grouping, join or set-returning function takes the whole batch, "
					   "but only its first rows are used."),
			 errhint("Set the batch size with the count argument, and use every row.")));
}

pg_noreturn static void
reject_hold(const Consumption *query, const char *command)
{
	refuse_receipts(query);
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("cannot keep rows of %s beyond the end of the transaction", command),
			 errdetail("Their entries would be acknowledged before they are processed."),
			 errhint("Commit after the loop or the last FETCH, or read with count => 1.")));
}

pg_noreturn static void
reject_recheck(const Consumption *query, const char *command)
{
	refuse_receipts(query);
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to concurrent update"),
			 errdetail("Rechecking the updated row would call %s again and discard its first "
					   "result.", command),
			 errhint("Retry the transaction, or move the call to FROM or a WITH query.")));
}

/* A join that makes new calls for a second outer row has dropped what the first did not match. */
static void
check_loop(Consumption *query, const Route *route, const char *command)
{
	TupleTableSlot *outer = route->loop ? route->loop->ps_ExprContext->ecxt_outertuple : NULL;
	MinimalTuple row;
	uint32		hash;

	if (TupIsNull(outer))
		return;
	row = ExecCopySlotMinimalTuple(outer);
	hash = hash_bytes((unsigned char *) row, row->t_len);
	pfree(row);
	if (query->loop == route->loop && query->outer_row != hash && query->delivered > 0)
	{
		refuse_receipts(query);
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("query would discard entries that %s has consumed", command),
				 errdetail("A join repeats the call for each row of its other side."),
				 errhint("Move the call to a WITH query.")));
	}
	query->loop = route->loop;
	query->outer_row = hash;
}

/* --- call sites --- */

static void
settle(Site *site, int nrows)
{
	Receipt    *receipt = site->position.receipt;

	site->position.receipt = NULL;
	receipt_take(receipt, nrows);
	receipt_release(receipt);
}

static int
rows_taken(const Site *site)
{
	const Receipt *receipt = site->position.receipt;

	return receipt->undone || receipt->taken == receipt->nrows ? receipt->taken
		: position_rows(&site->position);
}

/* Stands in for one call of a function scan's method, after the scan has been rewound. */
static TupleTableSlot *
begin_replay(PlanState *node)
{
	Assert(current != NULL && current->query != NULL);
	resume(current->query);
	ExecSetExecProcNode(node, function_scan);
	return function_scan(node);
}

/* Called before the node forgets its position, and when the executor is shut down. */
static void
on_rescan(Datum arg)
{
	Site	   *site = (Site *) DatumGetPointer(arg);
	PlanState  *node = site->position.node;

	site->sees_rescan = false;
	if (site->position.receipt == NULL)
		return;
	if (!position_is_replayed(&site->position))
	{
		settle(site, rows_taken(site));
		return;
	}

	/* The replay may get further.  A callback that registered itself again would loop. */
	receipt_take(site->position.receipt, rows_taken(site));
	if (node->ExecProcNodeReal != begin_replay)
	{
		function_scan = node->ExecProcNodeReal;
		ExecSetExecProcNode(node, begin_replay);
	}
}

/* Our own scan keeps its count across rescans. */
static void
watch_rescan(Site *site)
{
	PlanState  *node = site->position.node;

	if (site->sees_rescan || IsA(node, CustomScanState))
		return;
	RegisterExprContextCallback(node->ps_ExprContext, on_rescan, PointerGetDatum(site));
	site->sees_rescan = true;
}

/* The site of a new call.  The result of its previous call has had its last use. */
static Site *
site_of(Consumption *query, PlanState *node, const FmgrInfo *function)
{
	Site	   *site;
	ListCell   *lc;

	foreach(lc, query->sites)
	{
		site = lfirst(lc);
		if (site->position.function != function)
			continue;

		/* Without a rescan, a select list calls again only when the result is exhausted. */
		if (site->position.receipt != NULL)
			settle(site, IsA(node, ProjectSetState) ? site->position.receipt->nrows
				   : rows_taken(site));
		return site;
	}
	site = MemoryContextAllocZero(query->estate->es_query_cxt, sizeof(Site));
	site->position = (Position) {.node = node, .function = function};
	query->sites = append(query, query->sites, site);
	return site;
}

/* --- the call --- */

/* The number of rows after which the query will be closed. */
static int64
rows_wanted(const Run *run)
{
	if (run->first_only)
		return 1;

	/* An SQL function runs a query with a writing CTE to its end, even to return one value. */
	if (run->dest->mydest == DestSQLFunction && run->desc->plannedstmt->hasModifyingCTE &&
		(run->caller == NULL || route_of_wrapper(run->caller->desc, false).node == NULL))
		return 1;
	if (run->count == 0 || is_portal(run))
		return NO_LIMIT;

	/* SELECT INTO, or an SQL function unless it returns a set row by row. */
	if (run->dest->mydest == DestSPI ||
		(run->dest->mydest == DestSQLFunction &&
		 (run->caller == NULL || route_of_wrapper(run->caller->desc, true).node == NULL)))
		return (int64) Min(run->count, NO_LIMIT);
	return NO_LIMIT;
}

/* A function in an expression is called again when its row is rechecked, whatever it returns. */
static void
check_recheck(Run *run, const char *command)
{
	for (; is_function_result(run); run = run->caller)
	{
		const QueryDesc *desc = run->caller->desc;
		const Consumption *query = query_of(run->caller, command);
		Route		route;

		if (query->receipts == NIL || !plan_has_rechecked(desc))
			continue;
		route = route_of_wrapper(desc, !stores_result(run));
		if (route.node == NULL || route.in_subplan)
			reject_recheck(query, command);
	}
}

/* Check the queries that receive the rows as the result of a function, from the inside out. */
static void
check_callers(Run *run, const ConsumingCall *call, int64 nrows)
{
	for (; is_function_result(run); run = run->caller)
	{
		Run		   *caller = run->caller;
		bool		stores = stores_result(run);
		Route		route = route_of_wrapper(caller->desc, !stores);
		Consumption *query = caller->query;
		int64		total;

		if (route.node == NULL)
			return;
		if (is_being_held(caller))
			reject_hold(query, call->command);
		check_loop(query, &route, call->command);

		/* The function may have made earlier calls, and may itself have been called before. */
		total = nrows + (route.shared ? query : run->query)->delivered;
		if (stores && nrows + run->query->delivered > 1 && total > route.limit)
			reject_buffer(query, call->command);
		if ((stores || !call->count_given) && total > route.buffer_limit)
			reject_buffer(query, call->command);
		query->returns_jobs = true;
		query->one_to_one &= route.one_to_one && !stores;
		run->query->fills_buffer = stores ? !route.absorbed : route.buffered && !call->count_given;
		if (route.absorbed)
			return;
		nrows = Min(nrows, route.limit);
	}
}

void
consumption_begin(ConsumingCall *call)
{
	FunctionCallInfo fcinfo = call->fcinfo;
	const EState *estate = ((ReturnSetInfo *) fcinfo->resultinfo)->econtext->ecxt_estate;
	Consumption *query;
	Route		route;
	Site	   *site;
	int64		nrows;

	call->position = NULL;
	if (current == NULL)
		return;
	if (estate != NULL && estate->es_epq_active != NULL)
		reject_recheck(current->query, call->command);
	if (is_being_held(current))
		reject_hold(current->query, call->command);
	route = route_of_call(current->desc, fcinfo, rows_wanted(current));
	if (route.node == NULL)
		return;
	if (route.bound > 0)
		call->count = Min(call->count, route.bound);
	query = query_of(current, call->command);
	nrows = Min(call->most, route.bound);
	if (!call->count_given && nrows + (route.shared ? query->delivered : 0) > route.buffer_limit)
		reject_buffer(query, call->command);
	check_loop(query, &route, call->command);
	if (route.repeats)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("query would repeat entries that %s has consumed", call->command),
				 errdetail("The call is made once, so each outer row would get the same entries."),
				 errhint("Make an argument of the call depend on the outer row.")));

	query->returns_jobs = true;
	query->one_to_one &= route.one_to_one;
	current->only_returns = !route.absorbed;
	check_recheck(current, call->command);
	if (!route.absorbed)
		check_callers(current, call, Min(nrows, route.limit));
	site = site_of(query, route.node, fcinfo->flinfo);
	site->buffered = route.buffered && !call->count_given;
	site->position.furthest = 0;
	call->position = &site->position;
}

void
consumption_follow(const ConsumingCall *call, Receipt *receipt, const KeyArg *keys)
{
	Site	   *site = (Site *) call->position;

	/* Another extension has made the call.  It is given the whole result. */
	if (site == NULL)
	{
		receipt_take(receipt, receipt->nrows);
		return;
	}
	site->position.receipt = receipt;
	site->position.keys = keys;
	site->position.result = ((ReturnSetInfo *) call->fcinfo->resultinfo)->setResult;
	watch_rescan(site);
	if (site->buffered)
		current->query->buffered += receipt->nrows;
	for (Run *run = current; run->query != NULL; run = run->caller)
	{
		run->query->receipts = append(run->query, run->query->receipts, receipt);
		run->query->delivered += receipt->nrows;
		if (!is_function_result(run))
			break;
	}
}

/* --- prefetching --- */

/* Passes rows on to SPI, and ends the fetch at the first that may come from a consuming call. */
typedef struct Throttle
{
	DestReceiver receiver;
	Run		   *run;
} Throttle;

static bool
throttle_receive(TupleTableSlot *slot, DestReceiver *self)
{
	const Run  *run = ((Throttle *) self)->run;

	if (!run->dest->receiveSlot(slot, run->dest))
		return false;
	if (run->query == NULL || !run->query->returns_jobs)
		return true;

	/* The executor does not count the row at which it is stopped. */
	run->desc->estate->es_processed++;
	run->query->row_by_row = true;
	return false;
}

static bool
is_prefetch(const Run *run)
{
	return (run->count == FIRST_PREFETCH || run->count == LATER_PREFETCH) &&
		run->dest->mydest == DestSPI && is_portal(run) && ActivePortal->portalPinned;
}

static bool
is_execute_into(const Run *run)
{
	return run->count == 0 && run->dest->mydest == DestSPI && !is_portal(run) &&
		run->desc->operation == CMD_SELECT && pl_statement_uses_first_row();
}

/* --- held cursors --- */

static void
warn_cut_short(const Consumption *query)
{
	static bool warned = false;
	const Receipt *last = query->receipts != NIL ? llast(query->receipts) : NULL;

	if (warned || last == NULL || last->taken == last->nrows)
		return;
	warned = true;
	ereport(WARNING,
			(errmsg("the end of the transaction also ends the loop or cursor over %s",
					query->command),
			 errdetail("The rest of the batch is released for the next read."),
			 errhint("Commit after the loop or the last FETCH, or read with count => 1.")));
}

/*
 * May the cursor simply end here?  Otherwise the rest is computed, and must turn out to be empty:
 * it could belong to entries that have been taken, or come from calls that would never be made.
 */
static bool
ends_when_held(const Consumption *query)
{
	if (!query->complete && !query->one_to_one)
		return false;
	warn_cut_short(query);
	ActivePortal->atEnd = true;
	return true;
}

static void
check_held_rows(const Run *run)
{
	uint64		fetched = ActivePortal->cursorOptions & CURSOR_OPT_SCROLL
		? ActivePortal->portalPos : 0;

	if (run->desc->estate->es_processed > fetched)
		reject_hold(run->query, run->query->command);
}

/* --- hooks --- */

static void
resume(Consumption *query)
{
	ListCell   *lc;

	foreach(lc, query->sites)
	{
		Site	   *site = lfirst(lc);

		if (site->position.receipt == NULL)
			continue;
		receipt_expose(site->position.receipt);
		watch_rescan(site);
	}
}

static void
suspend(Consumption *query)
{
	ListCell   *lc;

	foreach(lc, query->sites)
	{
		Site	   *site = lfirst(lc);

		if (site->position.receipt != NULL)
			receipt_take(site->position.receipt, rows_taken(site));
	}
}

/* After a rollback to a savepoint, the rows of an open cursor may be anybody's. */
static bool
is_undone(const Consumption *query)
{
	return query->receipts != NIL && ((Receipt *) llast(query->receipts))->undone;
}

/* Adjust a run of a query that has made a consuming call before. */
static void
steer(Run *run, ScanDirection *direction)
{
	Consumption *query = run->query;

	if (is_undone(query))
	{
		*direction = NoMovementScanDirection;
		if (is_being_held(run))
			ActivePortal->atEnd = true;
	}
	else if (is_being_held(run))
	{
		if (ends_when_held(query))
			*direction = NoMovementScanDirection;
	}
	else if (query->row_by_row && !query->complete && ScanDirectionIsNoMovement(*direction))
	{
		/* The portal took the short fetch for the end, but the loop goes on until an empty one. */
		*direction = ForwardScanDirection;
		run->count = 1;
	}
}

static void
count_rows(const Run *run, bool cut_short)
{
	Consumption *query = run->query;
	uint64		nrows = run->desc->estate->es_processed;

	query->returned += nrows;
	if (run->first_only ? !cut_short : run->count == 0 || (nrows < run->count && !cut_short))
		query->complete = true;
	if (query->fills_buffer && run->caller != NULL && run->caller->query != NULL)
		run->caller->query->buffered += nrows;
	if (query->returns_jobs && is_being_held(run))
		check_held_rows(run);
}

static void
run_executor(QueryDesc *desc, ScanDirection direction, uint64 count EXECUTOR_RUN_PARAMS)
{
	Run			run = {current, desc, desc->dest, count, find_query(desc)};
	Throttle	throttle;

	if (run.query != NULL)
	{
		if (run.query->returns_jobs)
			steer(&run, &direction);
		resume(run.query);
	}
	run.first_only = is_execute_into(&run);
	run.relayed = run.dest->mydest == DestSPI && is_portal(&run) && pl_statement_returns_rows();
	if (run.first_only || is_prefetch(&run))
	{
		throttle = (Throttle) {*run.dest, &run};
		throttle.receiver.receiveSlot = throttle_receive;
		desc->dest = &throttle.receiver;
	}
	current = &run;
	PG_TRY();
	{
		next_run(desc, direction, run.count EXECUTOR_RUN_ARGS);
	}
	PG_FINALLY();
	{
		current = current->caller;
		desc->dest = run.dest;
	}
	PG_END_TRY();
	if (run.query == NULL)
		return;
	suspend(run.query);
	if (ScanDirectionIsForward(direction))
		count_rows(&run, run.query->row_by_row && desc->estate->es_processed > 0);
}

/* Data-modifying CTEs can still make calls and take rows here. */
static void
finish_writes(Run *run)
{
	if (run->query != NULL)
		resume(run->query);
	current = run;
	PG_TRY();
	{
		next_finish(run->desc);
	}
	PG_FINALLY();
	{
		current = run->caller;
	}
	PG_END_TRY();
	if (run->query != NULL)
		suspend(run->query);
}

static void
finish_executor(QueryDesc *desc)
{
	Run			run = {current, desc, None_Receiver, 0, find_query(desc)};
	Consumption *query;
	ListCell   *lc;

	if (desc->plannedstmt->hasModifyingCTE)
		finish_writes(&run);
	else
		next_finish(desc);
	query = run.query;
	if (query == NULL)
		return;
	if (!query->complete && query->buffered > query->returned && !is_undone(query))
		reject_buffer(query, query->command);
	foreach(lc, query->sites)
	{
		Site	   *site = lfirst(lc);

		if (site->position.receipt != NULL)
			settle(site, site->position.receipt->taken);
	}
}

void
consumption_init(void)
{
	receipt_init();
	pl_statement_init();
	next_run = ExecutorRun_hook != NULL ? ExecutorRun_hook : standard_ExecutorRun;
	ExecutorRun_hook = run_executor;
	next_finish = ExecutorFinish_hook != NULL ? ExecutorFinish_hook : standard_ExecutorFinish;
	ExecutorFinish_hook = finish_executor;
}
