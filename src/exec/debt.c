/*
 * debt.c
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still release.
 *
 * 1. When a query ends, skips.c says how many of its jobs are owed.
 * 2. The transaction pays by releasing jobs of that query with xnack.
 * 3. A commit or PREPARE TRANSACTION fails if a debt is unpaid.
 *
 * Payments are counted from what is left of the transaction, so savepoints need no bookkeeping.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"

#include "exec/debt.h"
#include "exec/run.h"

/* A query with a debt. */
typedef struct Debtor
{
	int64		jobs;
	const char *command;
	uint64		first;			/* numbers of its receipts */
	uint64		last;
	SubTransactionId sub;		/* of its first call */
	struct Debtor *older;
} Debtor;

static Debtor *newest;

/* Forget paid debts, unless a rollback could undo the payment and keep the delivery. */
static void
forget_paid(void)
{
	while (newest != NULL && newest->sub >= GetCurrentSubTransactionId() &&
		   (!receipt_any_left(newest->first, newest->last) ||
			receipt_handed_back(newest->first, newest->last) >= newest->jobs))
	{
		Debtor	   *paid = newest;

		newest = paid->older;
		pfree(paid);
	}
}

void
debt_record(const Consumption *query, int64 jobs)
{
	Debtor	   *debtor = MemoryContextAlloc(TopTransactionContext, sizeof(Debtor));

	/* Counting gets slower as the transaction grows, so do not leave it all to the commit. */
	forget_paid();
	*debtor = (Debtor) {
		jobs, query->command, query->first, query->last->number, query->sub, newest
	};
	newest = debtor;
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
