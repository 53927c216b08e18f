/*
 * latch.c
 *	  The processes to wake, once no lock is held.
 */
#include "postgres.h"

#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/memutils.h"

#include "store/wake.h"

/* Each at most once. */
static bool *noted;
static int *list;
static int	nlist;
static bool postponed;			/* until the end of the transaction */

void
strm_wake_init(void)
{
	Size		n = ProcGlobal->allProcCount;

	if (noted != NULL)
		return;
	list = MemoryContextAlloc(TopMemoryContext, n * sizeof(int));
	noted = MemoryContextAllocZero(TopMemoryContext, n * sizeof(bool));
}

void
strm_wake_proc(int procno)
{
	if (noted == NULL)
	{
		/* No list to defer it to.  Waking under a lock is slower, but loses nothing. */
		SetLatch(&ProcGlobal->allProcs[procno].procLatch);
		return;
	}
	if (noted[procno])
		return;
	noted[procno] = true;
	APPEND(list, nlist, ProcGlobal->allProcCount) = procno;
}

void
strm_wake_latches(void)
{
	if (postponed)
		return;
	/* in the order of the line */
	for (int i = 0; i < nlist; i++)
	{
		noted[list[i]] = false;
		SetLatch(&ProcGlobal->allProcs[list[i]].procLatch);
	}
	nlist = 0;
}

static void
wake_postponed(void *arg)
{
	postponed = false;
	strm_wake_latches();
}

/* The transaction's memory goes last, after its invalidations are sent and its locks released. */
void
strm_wake_after_transaction(void)
{
	static MemoryContextCallback at_end = {.func = wake_postponed};

	if (!postponed)
		MemoryContextRegisterResetCallback(TopTransactionContext, &at_end);
	postponed = true;
}
