/*
 * stored.c
 *	  Rows of consuming calls that a portal has stored before their first fetch.
 *
 * A portal does that for a query with a writing CTE, and for EXECUTE.  No hook sees a fetch from
 * the store, so the evidence is the portal's position when it is dropped.
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"

#include "exec/pl_statement.h"
#include "exec/stored.h"

typedef struct Watch
{
	MemoryContextCallback on_drop;
	Portal		portal;
	uint64		nrows;
	uint64		first;			/* numbers of the receipts */
	uint64		last;
	bool		required;
	const char *command;
} Watch;

static void
check_fetched(void *arg)
{
	const Watch *watch = arg;

	if (watch->portal->portalPos >= watch->nrows)
		return;
	if (watch->required)
		receipt_refuse(watch->first, watch->last);
	else if (IsTransactionState())
	{
		/* No error may interrupt the drop. */
		HOLD_INTERRUPTS();
		warn_of_share(watch->command);
		RESUME_INTERRUPTS();
	}
}

static void
watch_portal(Portal portal, const Consumption *query, uint64 nrows, bool required)
{
	Watch	   *watch = MemoryContextAlloc(portal->portalContext, sizeof(Watch));

	*watch = (Watch) {
		{check_fetched, watch}, portal, nrows, query->first, query->last->number, required,
		query->command
	};
	MemoryContextRegisterResetCallback(portal->portalContext, &watch->on_drop);
}

/* EXECUTE runs in a portal of its own.  The one with the store can be found if it has no name. */
static Portal
portal_of_execute(const Run *run)
{
	Portal		portal = run->caller == NULL ? GetPortalByName("") : NULL;

	return portal != NULL && portal->status == PORTAL_ACTIVE && portal->commandTag == CMDTAG_EXECUTE
		? portal : NULL;
}

void
stored_follow(const Run *run, int64 nrows, bool required)
{
	Portal		portal = ActivePortal;

	if (!portal->visible && portal->name[0] != '\0')
		portal = portal_of_execute(run);
	else if (portal->holdStore == NULL)
		return;					/* FETCH from an ordinary cursor */

	/* A loop that may prefetch leaves no trace of how far it got. */
	if (portal != NULL && (!portal->portalPinned || SPI_inside_nonatomic_context()))
		watch_portal(portal, run->query, nrows, required);
	else if (nrows > 1 && !pl_statement_uses_all_rows())
	{
		if (required)
			reject_query(run->query, FAULT_STOPS);
		warn_of_share(run->query->command);
	}
}
