/*
 * decision.c
 *	  What a handler has decided for its job, by calling fatal(), retry() or snooze().
 *
 * Each ends the handler with an error, which EXCEPTION WHEN OTHERS catches like any other.  So the
 * decision is also kept here.  The first one holds, whatever the handler does afterwards.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "handler/handler.h"

#define DEFAULT_DELAY_MS	1000	/* if the handler has raised the SQLSTATE itself */

static struct
{
	int			sqlerrcode;
	char	   *message;		/* NULL: there is no decision */
	int64		delay;
}			decision;

void
decision_make(int sqlerrcode, const char *message, int64 delay)
{
	if (decision.message == NULL)
	{
		decision.message = MemoryContextStrdup(TopMemoryContext, message);
		decision.sqlerrcode = sqlerrcode;
		decision.delay = delay;
	}
	ereport(ERROR, (errcode(sqlerrcode), errmsg_internal("%s", message)));
}

void
decision_forget(void)
{
	if (decision.message != NULL)
		pfree(decision.message);
	decision.message = NULL;
}

void
decision_raise_if_caught(void)
{
	if (decision.message != NULL)
		decision_make(decision.sqlerrcode, decision.message, decision.delay);
}

void
decision_override(ErrorData *error)
{
	if (decision.message != NULL)
		*error = (ErrorData) {
			.sqlerrcode = decision.sqlerrcode, .message = pstrdup(decision.message)
		};
}

int64
decision_delay(void)
{
	return decision.message != NULL ? Max(decision.delay, 1) : DEFAULT_DELAY_MS;
}
