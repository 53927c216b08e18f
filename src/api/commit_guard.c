/*
 * commit_guard.c
 *	  Refusing the COMMIT of a library's job handler.
 */
#include "postgres.h"

#include "access/parallel.h"
#include "utils/guc.h"

#include "api/commit_guard.h"

#define SETTING		"stream.allow_commit"

static bool guarded;			/* this transaction */
static bool allow_commit;

/* A parallel worker copies the setting from its leader. */
static bool
check_allow_commit(bool *value, void **extra, GucSource source)
{
	if (!*value || guarded || IsParallelWorker())
		return true;
	GUC_check_errcode(ERRCODE_INVALID_TRANSACTION_TERMINATION);
	GUC_check_errmsg("the transaction of the job has already ended");
	GUC_check_errhint("A job handler must not COMMIT or ROLLBACK. Use a savepoint instead.");
	return false;
}

void
commit_guard_init(void)
{
	DefineCustomBoolVariable(SETTING,
							 "Lets a worker library commit the transaction of its jobs.",
							 NULL, &allow_commit, false, PGC_USERSET,
							 GUC_NOT_IN_SAMPLE | GUC_NO_SHOW_ALL | GUC_DISALLOW_IN_FILE,
							 check_allow_commit, NULL, NULL);
}

void
api_guard_commit(void)
{
	guarded = true;

	/* It was set for an earlier read, or without LOCAL in an earlier transaction. */
	if (allow_commit)
		(void) set_config_option(SETTING, "off", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL,
								 true, 0, false);
}

/* Every event means that the transaction is ending, so the guard cannot outlive it. */
void
commit_guard_at_xact(XactEvent event)
{
	bool		refused = guarded && !allow_commit;

	guarded = false;
	if (refused && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_TRANSACTION_TERMINATION),
				 errmsg("a job handler must not COMMIT"),
				 errdetail("The transaction was rolled back, and its jobs will be retried."),
				 errhint("The worker commits when the handler returns.")));
}
