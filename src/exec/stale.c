/*
 * stale.c
 *	  Whether a statement's snapshot misses changes to a table that the active snapshot sees.
 *
 * Each row version is tested under both snapshots.  Neither lets vacuum remove a version that it
 * sees, and a page that is marked all-visible is the same for both.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/visibilitymap.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "exec/stale.h"

static bool
page_differs(Relation rel, BlockNumber block, Snapshot old, Snapshot now)
{
	Buffer		buffer = ReadBuffer(rel, block);
	Page		page = BufferGetPage(buffer);
	bool		differs = false;

	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	for (OffsetNumber at = PageGetMaxOffsetNumber(page); at >= FirstOffsetNumber && !differs; at--)
	{
		ItemId		item = PageGetItemId(page, at);
		HeapTupleData row = {.t_len = ItemIdGetLength(item), .t_tableOid = RelationGetRelid(rel)};

		if (!ItemIdIsNormal(item))
			continue;
		row.t_data = (HeapTupleHeader) PageGetItem(page, item);
		ItemPointerSet(&row.t_self, block, at);
		differs = HeapTupleSatisfiesVisibility(&row, old, buffer) !=
			HeapTupleSatisfiesVisibility(&row, now, buffer);
	}
	UnlockReleaseBuffer(buffer);
	return differs;
}

/* Goes backward, because new rows are most often at the end. */
static Staleness
heap_staleness(Relation rel, Snapshot old, int *pages)
{
	SnapshotData now = *GetActiveSnapshot();
	Buffer		map = InvalidBuffer;
	Staleness	result = STALE_NO;

	/* The transaction's own later writes are hidden from the statement either way. */
	now.curcid = old->curcid;
	for (BlockNumber n = RelationGetNumberOfBlocks(rel); n > 0 && result == STALE_NO; n--)
	{
		CHECK_FOR_INTERRUPTS();
		if (VM_ALL_VISIBLE(rel, n - 1, &map))
			continue;
		if ((*pages)-- <= 0)
			result = STALE_UNKNOWN;
		else if (page_differs(rel, n - 1, old, &now))
			result = STALE_YES;
	}
	if (BufferIsValid(map))
		ReleaseBuffer(map);
	return result;
}

static List *
children_of(Oid table, Snapshot snapshot)
{
	Relation	catalog = table_open(InheritsRelationId, AccessShareLock);
	List	   *children = NIL;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_inherits_inhparent, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(table));
	scan = systable_beginscan(catalog, InheritsParentIndexId, true, snapshot, 1, &key);
	while ((row = systable_getnext(scan)) != NULL)
		children = lappend_oid(children, ((Form_pg_inherits) GETSTRUCT(row))->inhrelid);
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return children;
}

Staleness
children_staleness(Oid table, Snapshot old)
{
	List	   *now = children_of(table, GetActiveSnapshot());
	List	   *before = now != NIL ? children_of(table, old) : NIL;
	List	   *added = equal(now, before) ? NIL : list_difference_oid(now, before);
	Staleness	result = added != NIL ? STALE_YES : STALE_NO;
	ListCell   *lc;

	/*
	 * Something else may have woken us before this commit has sent its invalidations, and the next
	 * statement must be planned with them.  It keeps its lock on the child until then.
	 */
	foreach(lc, added)
	{
		LockRelationOid(lfirst_oid(lc), AccessShareLock);
		UnlockRelationOid(lfirst_oid(lc), AccessShareLock);
	}
	list_free(added);
	list_free(before);
	list_free(now);
	return result;
}

Staleness
table_staleness(Oid table, Snapshot old, int *pages)
{
	Staleness	result = STALE_UNKNOWN;
	Relation	rel;

	/* A function's locks end with a rolled-back subtransaction.  Do not wait for them again. */
	if (!ConditionalLockRelationOid(table, AccessShareLock) ||
		(rel = try_table_open(table, NoLock)) == NULL)
		return result;

	if (children_staleness(table, old) == STALE_YES)
		result = STALE_YES;
	else if (rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE)
		result = STALE_NO;
	else if (rel->rd_rel->relkind != RELKIND_SEQUENCE &&
			 rel->rd_tableam == GetHeapamTableAmRoutine())
		result = heap_staleness(rel, old, pages);
	table_close(rel, NoLock);
	return result;
}
