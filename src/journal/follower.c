/*
 * follower.c
 *	  A database that keeps the rows of another one's streams, received by logical replication.
 *
 * A follower never loads its tables, so they can change like any others.  Promotion loads them as
 * after a crash.  The follower counts as in use from the start, which keeps restores out.
 *
 * Nothing is cached in replication workers: they outlive both transitions.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_subscription_rel.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/worker_internal.h"
#include "storage/lmgr.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "compat.h"
#include "journal/follower.h"
#include "journal/rows.h"
#include "journal/save.h"

/* InvalidOid before ALTER EXTENSION UPDATE. */
static Oid
follower_table(void)
{
	return get_relname_relid("follower", strm_schema_oid());
}

Follower
follower_state(void)
{
	Oid			table = follower_table();
	Relation	rel = OidIsValid(table) ? try_table_open(table, AccessShareLock) : NULL;
	Follower	state = {0};
	SysScanDesc scan;
	HeapTuple	tuple;

	if (rel == NULL)
		return state;
	scan = systable_beginscan(rel, InvalidOid, false, SnapshotSelf, 0, NULL);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		bool		isnull;
		Oid			oid = DatumGetObjectId(heap_getattr(tuple, 1, RelationGetDescr(rel), &isnull));

		state.following = true;
		if (!OidIsValid(state.subscription))
			state.subscription = oid;
		else if (OidIsValid(oid) && oid != state.subscription)
			state.mixed = true;
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return state;
}

void
follower_refuse(void)
{
	if (follower_state().following)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("streams cannot be used while this database follows another"),
				 errhint("Use them on the publisher, or switch over with CALL stream.promote().")));
}
