/*
 * debt.c
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still deal with.
 *
 * 1. When a query ends, skips.c says how many of its jobs are owed.
 * 2. The transaction pays by releasing jobs of that query with xnack.  As in wrapper.c, code that
 *	  has been given a job may change a table or stream for it instead.
 * 3. A commit or PREPARE TRANSACTION fails if a debt is unpaid.
 *
 * Payments are counted from what is left of the transaction, so savepoints need no bookkeeping.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"

#include "api/writes.h"
#include "exec/debt.h"
#include "exec/run.h"

/* A query with a debt. */
typedef struct Debtor
{
	Debt		debt;
	const char *command;
	uint64		first;			/* numbers of its receipts */
	uint64		last;
	SubTransactionId sub;		/* of its first call */
	int64		writes_before;	/* only the writes beyond this many pay */
	struct Debtor *older;
} Debtor;

static Debtor *newest;

/* The releases that are needed, given the writes so far. */
static int64
releases_due(const Debtor *debtor)
{
	int64		writes = api_rows_written() - debtor->writes_before;

	return Max(debtor->debt.releases, debtor->debt.jobs - Max(writes, 0));
}

/* Forget paid debts, unless a rollback could undo the payment and keep the delivery. */
static void
forget_paid(void)
{
	while (newest != NULL && newest->sub >= GetCurrentSubTransactionId() &&
		   (!receipt_any_left(newest->first, newest->last) ||
			receipt_handed_back(newest->first, newest->last) >= releases_due(newest)))
	{
		Debtor	   *paid = newest;

		newest = paid->older;
		pfree(paid);
	}
}

void
debt_record(const Consumption *query, Debt debt, int64 plan_writes)
{
	Debtor	   *debtor = MemoryContextAlloc(TopTransactionContext, sizeof(Debtor));
	int64		writes = api_rows_written();

	/* Counting gets slower as the transaction grows, so do not leave it all to the commit. */
	forget_paid();
	*debtor = (Debtor) {
		debt, query->command, query->first, query->last->number, query->sub,
		Min(query->writes_at_start + plan_writes, writes), newest
	};
	newest = debtor;

	/* If the query has chosen which jobs to release, later writes are not for the others. */
	if (receipt_handed_back(debtor->first, debtor->last) > 0)
		debtor->debt.releases = releases_due(debtor);
}

static void
require_payment(void)
{
	forget_paid();
	if (newest == NULL)
		return;
	strm_spare_attempts();
	ereport(ERROR,
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
			 errmsg("commit would discard entries that %s has consumed", newest->command),
			 errdetail("SKIP LOCKED has skipped a row, and too few entries were released."),
			 errhint("Release the entries of all skipped rows with xnack before the commit.")));
}

static void
xact_callback(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		require_payment();
	newest = NULL;
}

void
debt_init(void)
{
	RegisterXactCallback(xact_callback, NULL);
}
