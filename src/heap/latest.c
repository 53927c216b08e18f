/*
 * latest.c
 *	  Scanning the latest rows of a table.  See latest.h.
 */
#include "postgres.h"

#include "access/relscan.h"
#include "access/tableam.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "heap/latest.h"
#include "store/shmem.h"

Snapshot
latest_snapshot(Relation rel)
{
	Snapshot	snapshot;

	/* GetLatestSnapshot is not allowed in a parallel query. */
	InvalidateCatalogSnapshot();
	snapshot = RegisterSnapshot(GetCatalogSnapshot(RelationGetRelid(rel)));
	InvalidateCatalogSnapshot();

	/* Registering has made a copy.  It also sees the changes of the current command. */
	snapshot->curcid = InvalidCommandId;
	return snapshot;
}

LatestScan
latest_begin(Relation rel, Oid index, int nkeys, ScanKey keys)
{
	LatestScan	scan = {.snapshot = latest_snapshot(rel)};

	scan.versions = systable_beginscan(rel, index, OidIsValid(index), SnapshotAny, nkeys, keys);
	return scan;
}

HeapTuple
latest_next(const LatestScan *scan)
{
	Relation	rel = scan->versions->heap_rel;
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan->versions)) != NULL)
	{
		TEST_POINT(psprintf("latest-%s", RelationGetRelationName(rel)));
		if (table_tuple_satisfies_snapshot(rel, scan->versions->slot, scan->snapshot))
			break;
	}
	return tuple;
}

void
latest_end(const LatestScan *scan)
{
	systable_endscan(scan->versions);
	UnregisterSnapshot(scan->snapshot);
}
