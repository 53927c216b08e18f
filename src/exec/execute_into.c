/*
 * execute_into.c
 *	  Recognizing the query of a PL/pgSQL EXECUTE ... INTO.
 *
 * Unlike SELECT INTO, that statement asks the executor for all rows and then discards all but the
 * first.  Only PL/pgSQL's own state shows this, and it is the argument of its error context.
 */
#include "postgres.h"

#include "plpgsql.h"

#include "exec/execute_into.h"

static PLpgSQL_plugin **plugin;

/*
 * PL/pgSQL gives the address of its error callback to the current plugin.  Any plugin will do, so
 * ours has no hooks, and a debugger or profiler may replace it.
 */
void
execute_into_init(void)
{
	static PLpgSQL_plugin placeholder;

	plugin = (PLpgSQL_plugin **) find_rendezvous_variable("PLpgSQL_plugin");
	if (*plugin == NULL)
		*plugin = &placeholder;
}

bool
execute_into_is_caller(void)
{
	/* The innermost context is that of SPI. */
	const ErrorContextCallback *caller = error_context_stack ? error_context_stack->previous : NULL;
	const PLpgSQL_stmt *stmt;
	const PLpgSQL_stmt_dynexecute *execute;

	if (caller == NULL || *plugin == NULL || caller->callback != (*plugin)->error_callback)
		return false;
	stmt = ((const PLpgSQL_execstate *) caller->arg)->err_stmt;
	if (stmt == NULL || stmt->cmd_type != PLPGSQL_STMT_DYNEXECUTE)
		return false;

	/* STRICT has to see a second row, to raise its error. */
	execute = (const PLpgSQL_stmt_dynexecute *) stmt;
	return execute->into && !execute->strict;
}
