/*
 * query.c
 *	  Catalog queries about a subscription or a role.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "api/common.h"
#include "api/query.h"

char *
query_value(const char *query, Oid subscription)
{
	Oid			type = OIDOID;
	Datum		value = ObjectIdGetDatum(subscription);
	int			level = NewGUCNestLevel();
	SPIPlanPtr	plan;

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	plan = SPI_prepare(query, 1, &type);
	if (plan == NULL ||
		SPI_execute_snapshot(plan, &value, NULL, GetLatestSnapshot(), InvalidSnapshot, false, false,
							 1) != SPI_OK_SELECT)
		elog(ERROR, "could not run query: %s", query);
	SPI_freeplan(plan);
	AtEOXact_GUC(true, level);
	if (SPI_processed == 0)
		return NULL;
	return SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
}

void
query_as_superuser(void (*work) (void *arg), void *arg)
{
	if (SPI_connect() != SPI_OK_CONNECT)
		elog(ERROR, "SPI_connect failed");
	PushActiveSnapshot(GetTransactionSnapshot());
	run_as(BOOTSTRAP_SUPERUSERID, work, arg);
	PopActiveSnapshot();
	SPI_finish();
}
