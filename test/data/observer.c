/*
 * observer.c
 *	  A library for test/t/other_hooks.pl: an audit hook, and a cursor as PL/Python opens it.
 */
#include "postgres.h"

#include "catalog/objectaccess.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

PG_MODULE_MAGIC;

static void
report_call(ObjectAccessType access, Oid catalog, Oid object, int part, void *arg)
{
	if (access == OAT_FUNCTION_EXECUTE)
		elog(NOTICE, "executes %s", get_func_name(object));
}

PG_FUNCTION_INFO_V1(start_audit);
Datum
start_audit(PG_FUNCTION_ARGS)
{
	object_access_hook = report_call;
	PG_RETURN_VOID();
}

static void
describe_context(void *arg)
{
	errcontext("another language");
}

/* fetch_once(query, count): how many rows one fetch from a pinned cursor returns. */
PG_FUNCTION_INFO_V1(fetch_once);
Datum
fetch_once(PG_FUNCTION_ARGS)
{
	ErrorContextCallback context = {error_context_stack, describe_context};
	Portal		portal;
	int32		nrows;

	error_context_stack = &context;
	SPI_connect();
	portal = SPI_cursor_open_with_args(NULL, text_to_cstring(PG_GETARG_TEXT_PP(0)), 0, NULL, NULL,
									   NULL, false, 0);
	PinPortal(portal);
	SPI_cursor_fetch(portal, true, PG_GETARG_INT32(1));
	nrows = (int32) SPI_processed;
	UnpinPortal(portal);
	SPI_cursor_close(portal);
	SPI_finish();
	error_context_stack = context.previous;
	PG_RETURN_INT32(nrows);
}
