/*
 * invariant.c
 *	  What happens when an assertion fails.
 */
#include "postgres.h"

#include "access/xact.h"

#include "invariant.h"

/* Is the transaction past the point where an error would roll it back cleanly? */
static bool
transaction_is_ending(void)
{
	return IsTransactionOrTransactionBlock() && !IsTransactionState() &&
		!IsAbortedTransactionBlockState();
}

/* Change sets are applied in a critical section, where the server makes any error a PANIC. */
void
strm_assertion_failed(const char *condition, const char *file, int line)
{
	ereport(transaction_is_ending() ? PANIC : ERROR,
			(errcode(ERRCODE_INTERNAL_ERROR),
			 errmsg_internal("assertion failed in extension \"stream\" at %s:%d", file, line),
			 errdetail_internal("Expected: %s", condition),
			 errhint("This is a bug in the extension. Please report it.")));
	pg_unreachable();
}
