/*
 * undo_settings.c
 *	  undo_settings, which keeps one job's SET LOCAL from the next job of its transaction.
 *
 * SQL cannot do that.  Only a rollback restores settings, and pg_settings does not list custom
 * ones such as the tenant of a row security policy.
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/guc.h"

/* Restore the settings as ROLLBACK TO the innermost savepoint would, and keep all else. */
PG_FUNCTION_INFO_V1(stream_undo_settings);
Datum
stream_undo_settings(PG_FUNCTION_ARGS)
{
	int			level = NewGUCNestLevel() - 1;

	AtEOXact_GUC(true, level + 1);

	/* A function with a SET clause has its own level, which is not ours to undo. */
	if (!IsSubTransaction() || level != GetCurrentTransactionNestLevel() || IsInParallelMode() ||
		InLocalUserIdChange() || InSecurityRestrictedOperation())
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_STATE),
				 errmsg("undo_settings must be called directly within a savepoint")));
	AtEOXact_GUC(false, level);
	(void) NewGUCNestLevel();
	PG_RETURN_VOID();
}
