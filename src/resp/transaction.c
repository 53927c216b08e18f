/*
 * transaction.c
 *	  Transactions and statements of Redis commands.
 *
 * This follows SPI_commit and SPI_rollback, but stays outside a transaction between commands.
 */
#include "postgres.h"

#include "access/xact.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/portal.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"

#include "resp/transaction.h"

static void
start_timeout(void)
{
	if (StatementTimeout > 0)
		enable_timeout_after(STATEMENT_TIMEOUT, StatementTimeout);
}

static void
stop_timeout(void)
{
	if (get_timeout_active(STATEMENT_TIMEOUT))
		disable_timeout(STATEMENT_TIMEOUT, false);
}

void
transaction_leave_call(void)
{
	HoldPinnedPortals();
	ForgetPortalSnapshots();
	transaction_commit();
}

void
transaction_begin(void)
{
	/* Since PostgreSQL 17 a transaction returns to the context in which it began. */
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	XactIsoLevel = XACT_READ_COMMITTED;
	MemoryContextSwitchTo(context);
}

void
transaction_commit(void)
{
	MemoryContext context = CurrentMemoryContext;

	statement_end();
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
}

void
transaction_abort(void)
{
	MemoryContext context = CurrentMemoryContext;

	stop_timeout();
	AbortOutOfAnyTransaction();
	MemoryContextSwitchTo(context);
}

void
transaction_chain(void)
{
	MemoryContextSwitchTo(TopMemoryContext);
	transaction_commit();
	transaction_begin();
	MemoryContextSwitchTo(CurTransactionContext);
	start_timeout();
}

void
statement_begin(void)
{
	CommandCounterIncrement();
	PushActiveSnapshot(GetTransactionSnapshot());
	start_timeout();
}

void
statement_end(void)
{
	stop_timeout();
	/* a read that waited has lost its snapshot to a commit */
	if (ActiveSnapshotSet())
		PopActiveSnapshot();
}
