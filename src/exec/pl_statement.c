/*
 * pl_statement.c
 *	  What the PL/pgSQL statement that is starting a query will do with its rows.
 *
 * The executor is not told.  Only PL/pgSQL's own state shows it, and that is the argument of its
 * error context.
 */
#include "postgres.h"

#include "plpgsql.h"

#include "exec/pl_statement.h"

static PLpgSQL_plugin **plugin;

/*
 * PL/pgSQL gives the address of its error callback to the current plugin.  Any plugin will do, so
 * ours has no hooks, and a debugger or profiler may replace it.
 */
void
pl_statement_init(void)
{
	static PLpgSQL_plugin placeholder;

	plugin = (PLpgSQL_plugin **) find_rendezvous_variable("PLpgSQL_plugin");
	if (*plugin == NULL)
		*plugin = &placeholder;
}

/* NULL unless the context is that of a PL/pgSQL function. */
static const PLpgSQL_stmt *
statement_of(const ErrorContextCallback *context)
{
	if (context == NULL || *plugin == NULL || context->callback != (*plugin)->error_callback)
		return NULL;
	return ((const PLpgSQL_execstate *) context->arg)->err_stmt;
}

bool
pl_statement_uses_first_row(void)
{
	/* The innermost context is that of SPI. */
	const PLpgSQL_stmt *stmt =
		statement_of(error_context_stack ? error_context_stack->previous : NULL);
	const PLpgSQL_stmt_dynexecute *execute = (const PLpgSQL_stmt_dynexecute *) stmt;

	/* STRICT has to see a second row, to raise its error. */
	return stmt != NULL && stmt->cmd_type == PLPGSQL_STMT_DYNEXECUTE &&
		execute->into && !execute->strict;
}

bool
pl_statement_returns_rows(void)
{
	/* SPI adds no context for a fetch. */
	const PLpgSQL_stmt *stmt = statement_of(error_context_stack);
	bool		returns = false;
	ListCell   *lc;

	if (stmt == NULL ||
		(stmt->cmd_type != PLPGSQL_STMT_FORS && stmt->cmd_type != PLPGSQL_STMT_FORC &&
		 stmt->cmd_type != PLPGSQL_STMT_DYNFORS))
		return false;

	/* Assignments fill the output columns.  Any other statement may be the job's work. */
	foreach(lc, ((const PLpgSQL_stmt_forq *) stmt)->body)
	{
		const PLpgSQL_stmt *step = lfirst(lc);

		if (step->cmd_type == PLPGSQL_STMT_RETURN_NEXT)
			returns = true;
		else if (step->cmd_type != PLPGSQL_STMT_ASSIGN)
			return false;
	}
	return returns;
}
