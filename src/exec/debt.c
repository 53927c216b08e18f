/*
 * debt.c
 *	  Jobs that SKIP LOCKED has left undone, and that their transaction must still release.
 *
 * 1. When a query ends, skips.c says how many of its jobs are owed.
 * 2. The transaction pays by releasing jobs of that query with xnack.
 * 3. A commit or PREPARE TRANSACTION fails if a debt is unpaid.  It only warns if the query has
 *    passed the jobs on, because the program may have forwarded them instead.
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
	Debts		debts;
	const char *command;
	uint64		first;			/* numbers of its receipts */
	uint64		last;
	SubTransactionId sub;		/* of its first call */
	struct Debtor *older;
} Debtor;

static Debtor *newest;

static bool
has_paid(const Debtor *debtor, int64 jobs)
{
	return jobs == 0 || !receipt_any_left(debtor->first, debtor->last) ||
		receipt_handed_back(debtor->first, debtor->last) >= jobs;
}

/* Forget paid debts, unless a rollback could undo the payment and keep the delivery. */
static void
forget_paid(void)
{
	while (newest != NULL && newest->sub >= GetCurrentSubTransactionId() &&
		   has_paid(newest, newest->debts.expected))
	{
		Debtor	   *paid = newest;

		newest = paid->older;
		pfree(paid);
	}
}

void
debt_record(const Consumption *query, Debts debts)
{
	Debtor	   *debtor = MemoryContextAlloc(TopTransactionContext, sizeof(Debtor));
	int64		taken = receipt_rows_taken(query->first, query->last->number);

	/* A job counts for each wrapper that may have returned it, but can be released only once. */
	debts.expected = Max(debts.required, Min(debts.expected, taken));

	/* Counting gets slower as the transaction grows, so do not leave it all to the commit. */
	forget_paid();
	*debtor = (Debtor) {
		debts, query->command, query->first, query->last->number, query->sub, newest
	};
	newest = debtor;
}

static void
require_payment(void)
{
	const Debtor *unpaid = NULL;

	for (const Debtor *debtor = newest; debtor != NULL; debtor = debtor->older)
	{
		if (unpaid == NULL && !has_paid(debtor, debtor->debts.expected))
			unpaid = debtor;
		if (unpaid == NULL || has_paid(debtor, debtor->debts.required))
			continue;
		strm_spare_attempts();
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("commit would discard entries that %s has consumed", debtor->command),
				 errdetail("SKIP LOCKED has skipped a row, and too few entries were released."),
				 errhint("Select the entries of skipped rows, and release them with xnack.")));
	}
	if (unpaid != NULL)
		ereport(WARNING,
				(errmsg("%s acknowledges entries that the query may not have used",
						unpaid->command),
				 errdetail("SKIP LOCKED may have affected more entries than were released.  "
						   "Entries that were not released are not delivered again."),
				 errhint("Release the entries of skipped rows with xnack, unless you have "
						 "forwarded them.")));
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
