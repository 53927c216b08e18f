/*
 * as_of_catalog.c
 *	  The names and privileges of streams, as a snapshot sees them.
 *
 * The scans judge each row themselves.  With the snapshot, the server would lock all of
 * stream.catalog under SERIALIZABLE, and so conflict with the writers of every stream.
 */
#include "postgres.h"

#include "access/relscan.h"
#include "access/table.h"
#include "access/tableam.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "heap/indexes.h"
#include "load/as_of.h"
#include "load/load.h"

/* The rows of one stream, or of all if its number is 0. */
static SysScanDesc
begin_rows(OwnTable table, OwnIndex index, int64 stored_id)
{
	Relation	rel = strm_table_open(table, AccessShareLock);
	ScanKeyData key;

	if (stored_id == 0)
		return systable_beginscan(rel, InvalidOid, false, SnapshotAny, 0, NULL);
	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(stored_id));
	return own_index_scan(rel, index, SnapshotAny, 1, &key);
}

static HeapTuple
next_row(SysScanDesc scan, Snapshot snap)
{
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL &&
		   !table_tuple_satisfies_snapshot(scan->heap_rel, scan->slot, snap))
		CHECK_FOR_INTERRUPTS();
	return tuple;
}

static void
end_rows(SysScanDesc scan)
{
	Relation	rel = scan->heap_rel;

	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

bool
as_of_find(Snapshot snap, int64 stored_id, const char *name, uint32 len, SeenStream *found)
{
	SysScanDesc scan = begin_rows(TABLE_CATALOG, INDEX_CATALOG_PKEY, stored_id);
	HeapTuple	tuple;

	while ((tuple = next_row(scan, snap)) != NULL)
	{
		CatalogRow	row;

		load_catalog_row(scan->heap_rel, tuple, &row);
		*found = (SeenStream) {row.id, row.owner, row.node_max_bytes, row.node_max_entries};
		if (name == NULL || (row.len == len && memcmp(row.name, name, len) == 0))
			break;
	}
	end_rows(scan);
	return tuple != NULL;
}

void
as_of_rights(Snapshot snap, const SeenStream *stream, Rights *rights)
{
	SysScanDesc scan = begin_rows(TABLE_PRIVILEGE, INDEX_PRIVILEGE_STREAM, stream->stored_id);
	HeapTuple	tuple;

	rights->owner = stream->owner;
	rights->n = 0;
	while ((tuple = next_row(scan, snap)) != NULL)
	{
		StreamGrant grant;

		(void) load_privilege_row(scan->heap_rel, tuple, &grant);
		strm_rights_give(rights, grant.role, grant.mask);
	}
	end_rows(scan);
}
