/*
 * upgrade.c
 *	  Utility statements that cross releases, and helpers of the update scripts.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "commands/extension.h"
#include "executor/spi.h"
#include "tcop/utility.h"
#include "utils/acl.h"
#include "utils/builtins.h"

#include "api/api.h"
#include "module/upgrade.h"

static ProcessUtility_hook_type next_hook;

static void
upgrade_utility(PlannedStmt *pstmt, const char *query, bool read_only_tree,
				ProcessUtilityContext context, ParamListInfo params, QueryEnvironment *env,
				DestReceiver *dest, QueryCompletion *qc)
{
	const Node *stmt = pstmt->utilityStmt;
	bool		updates = IsA(stmt, AlterExtensionStmt) &&
		strcmp(((const AlterExtensionStmt *) stmt)->extname, "stream") == 0;

	pstmt = replace_old_signatures(pstmt);
	next_hook(pstmt, query, read_only_tree, context, params, env, dest, qc);

	/* New scripts may have been installed without a restart. */
	if (updates)
	{
		CommandCounterIncrement();
		api_check_version();
	}
}

void
strm_upgrade_init(void)
{
	next_hook = ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = upgrade_utility;
}

/*
 * Run a GRANT or REVOKE on the administrator's behalf.  In an extension script
 * the result would be recorded in pg_init_privs, and pg_dump would omit it.
 */
PG_FUNCTION_INFO_V1(stream_run_outside_extension);
Datum
stream_run_outside_extension(PG_FUNCTION_ARGS)
{
	const char *command = text_to_cstring(PG_GETARG_TEXT_PP(0));
	bool		was_creating = creating_extension;

	SPI_connect();
	creating_extension = false;
	PG_TRY();
	{
		if (SPI_execute(command, false, 0) != SPI_OK_UTILITY)
			elog(ERROR, "not a utility statement: %s", command);
	}
	PG_FINALLY();
	{
		creating_extension = was_creating;
	}
	PG_END_TRY();
	SPI_finish();
	PG_RETURN_VOID();
}

/* Make pg_dump compare a function's privileges with the default ones again. */
PG_FUNCTION_INFO_V1(stream_forget_initial_privileges);
Datum
stream_forget_initial_privileges(PG_FUNCTION_ARGS)
{
	removeExtObjInitPriv(PG_GETARG_OID(0), ProcedureRelationId);
	PG_RETURN_VOID();
}
