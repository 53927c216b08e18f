/*
 * limit.c
 *	  Waiting for another transaction, but no longer than until a given time.
 *
 * The wait is the server's for a transaction, as one for a row is: it shows in
 * pg_locks, deadlocks are found, lock_timeout holds.  The limit is a
 * lock_timeout of our own, caught in a subtransaction, since an error is the
 * only way out of such a wait.  (To sleep on the latch instead would be
 * simpler, but then no deadlock would be found.)
 */
#include "postgres.h"

#include <limits.h>

#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/timestamp.h"

#include "store/patience.h"
#include "xact/client.h"
#include "xact/xact.h"

typedef struct Wait
{
	TransactionId xid;
	int			ms;
} Wait;

static void
wait_for(void *arg)
{
	const Wait *w = arg;

	LockTimeout = w->ms;
	strm_wait_holder(w->xid);
	/* the time may have been over just when the wait was */
	CHECK_FOR_INTERRUPTS();
}

/* With a lock_timeout of `ms`; false: it is over. */
static bool
wait_for_ms(TransactionId xid, int ms)
{
	Wait		w = {xid, ms};
	int			usual = LockTimeout;
	ErrorData  *error = strm_try(wait_for, &w);

	LockTimeout = usual;
	if (error == NULL)
		return true;
	if (error->sqlerrcode != ERRCODE_LOCK_NOT_AVAILABLE)
		ReThrowError(error);
	FreeErrorData(error);
	return false;
}

bool
strm_wait_xact(TransactionId xid, TimestampTz until)
{
	long		left = until != 0 ? TimestampDifferenceMilliseconds(GetCurrentTimestamp(), until) : 0;
	bool		ended = true;

	if (until != 0 && left <= 0)
		return false;
	strm_check_patience(xid);
	if (until == 0 || (LockTimeout > 0 && LockTimeout <= left))
		strm_wait_holder(xid);
	else
		ended = wait_for_ms(xid, (int) Min(left, INT_MAX));
	client_check();
	return ended;
}
