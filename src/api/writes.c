/*
 * writes.c
 *	  How much the transaction has changed so far.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/pgstat_internal.h"

#include "api/writes.h"
#include "xact/pend.h"

int64
api_rows_written(void)
{
	PgStat_SubXactStatus *level = pgstat_get_xact_stack_level(GetCurrentTransactionNestLevel());
	int64		n = 0;

	for (; level != NULL; level = level->prev)
		for (const PgStat_TableXactStatus *t = level->first; t != NULL; t = t->next)
			n += t->tuples_inserted + t->tuples_updated + t->tuples_deleted;
	for (const Pend *p = pend_first(); p != NULL; p = p->next)
		n += (int64) p->nentries + p->ndels;
	return n;
}

int64
api_group_operations(void)
{
	int64		n = 0;

	for (const Pend *p = pend_first(); p != NULL; p = p->next)
		n += p->ngops;
	return n;
}

uint64
api_stream_operations(void)
{
	return pend_operations();
}
