/*
 * other_extension.c
 *	  A library for test/t/other_extension.pl that calls a function outside any plan.
 *
 * A call is given as "SELECT FROM function(...)".  A notice says how many rows it has returned.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "funcapi.h"
#include "optimizer/optimizer.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/tuplestore.h"

PG_MODULE_MAGIC;

static ExecutorEnd_hook_type next_end;
static char *postponed;

static void
make_call(const char *sql)
{
	Query	   *query = linitial(pg_analyze_and_rewrite_fixedparams(linitial(pg_parse_query(sql)),
																	sql, NULL, 0, NULL));
	RangeTblFunction *function = linitial(((RangeTblEntry *) linitial(query->rtable))->functions);
	Expr	   *call = expression_planner((Expr *) function->funcexpr);
	EState	   *estate = CreateExecutorState();
	ExprContext *context = CreateExprContext(estate);
	Tuplestorestate *rows;

	PushActiveSnapshot(GetTransactionSnapshot());
	rows = ExecMakeTableFunctionResult(ExecInitTableFunctionResult(call, context, NULL), context,
									   GetPerTupleMemoryContext(estate),
									   get_expr_result_tupdesc((Node *) call, false), false);
	PopActiveSnapshot();
	elog(NOTICE, "%d rows", (int) tuplestore_tuple_count(rows));
	tuplestore_end(rows);
	FreeExecutorState(estate);
}

PG_FUNCTION_INFO_V1(call_now);
Datum
call_now(PG_FUNCTION_ARGS)
{
	make_call(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	PG_RETURN_VOID();
}

static void
end_executor(QueryDesc *query)
{
	ExecutorEnd_hook = next_end;
	(next_end != NULL ? next_end : standard_ExecutorEnd) (query);
	make_call(postponed);
}

PG_FUNCTION_INFO_V1(call_in_hook);
Datum
call_in_hook(PG_FUNCTION_ARGS)
{
	postponed = MemoryContextStrdup(TopTransactionContext, text_to_cstring(PG_GETARG_TEXT_PP(0)));
	next_end = ExecutorEnd_hook;
	ExecutorEnd_hook = end_executor;
	PG_RETURN_VOID();
}
