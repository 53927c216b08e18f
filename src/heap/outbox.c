/*
 * outbox.c
 *	  The table stream.outbox.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/index.h"
#include "catalog/indexing.h"
#include "catalog/pg_publication.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "replication/slot.h"
#include "replication/worker_internal.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "storage/predicate.h"
#include "utils/lsyscache.h"
#include "utils/resowner.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "compat.h"
#include "heap/decoding.h"
#include "heap/heap.h"
#include "heap/outbox.h"

Oid
outbox_oid(void)
{
	return get_relname_relid("outbox", strm_schema_oid());
}

void
outbox_check_columns(Relation rel)
{
	static const Oid types[Natts_outbox] = {TEXTOID, TEXTOID, JSONOID};
	TupleDesc	desc = RelationGetDescr(rel);
	bool		good = desc->natts == Natts_outbox && RelationIsPermanent(rel);

	for (int i = 0; i < Natts_outbox && good; i++)
		good = TupleDescAttr(desc, i)->atttypid == types[i];
	if (!good)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"%s\" cannot carry published entries",
						RelationGetRelationName(rel)),
				 errdetail("It must be logged, with exactly the columns stream, id and fields.")));
}

Relation
outbox_open(void)
{
	Oid			oid = outbox_oid();
	Relation	rel;

	/* It collects the locks, including those on the TOAST table and its index. */
	CurrentResourceOwner = ResourceOwnerCreate(CurrentResourceOwner, "stream outbox");
	rel = OidIsValid(oid) ? try_table_open(oid, RowExclusiveLock) : NULL;
	if (rel == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"stream.outbox\" is missing"),
				 errhint("Use ALTER EXTENSION stream UPDATE.")));
	outbox_check_columns(rel);
	/* A committing transaction has none left, and a table with TOAST needs one. */
	PushActiveSnapshot(GetTransactionSnapshot());
	return rel;
}

void
outbox_close(Relation rel)
{
	ResourceOwner owner = CurrentResourceOwner;

	PopActiveSnapshot();
	table_close(rel, NoLock);
	CurrentResourceOwner = ResourceOwnerGetParent(owner);
	ResourceOwnerRelease(owner, RESOURCE_RELEASE_BEFORE_LOCKS, true, false);
	/* As in an abort: a commit would pass the locks on to the parent. */
	ResourceOwnerRelease(owner, RESOURCE_RELEASE_LOCKS, false, false);
	ResourceOwnerRelease(owner, RESOURCE_RELEASE_AFTER_LOCKS, true, false);
	ResourceOwnerDelete(owner);
}

static bool
has_slot_of_other_plugin(void)
{
	bool		found = false;

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && !found; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		found = slot->data.database == MyDatabaseId &&
			strcmp(NameStr(slot->data.plugin), "pgoutput") != 0;
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return found;
}

static bool
has_publications(void)
{
	Relation	catalog = table_open(PublicationRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	bool		any = systable_getnext(scan) != NULL;

	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return any;
}

bool
outbox_is_left_out(Relation rel)
{
	PublicationDesc published;

	RelationBuildPublicationDesc(rel, &published);
	return !published.pubactions.pubinsert && !has_slot_of_other_plugin() && has_publications();
}

void
outbox_insert(Relation rel, Datum *values)
{
	bool		nulls[Natts_outbox] = {false};
	HeapTuple	tuple = heap_form_tuple(RelationGetDescr(rel), values, nulls);

	heap_insert(rel, tuple, GetCurrentCommandId(true), 0, NULL);
	heap_freetuple(tuple);
}

static bool
has_rows(Oid oid)
{
	Relation	rel = try_table_open(oid, AccessShareLock);
	bool		any = rel != NULL && RelationGetNumberOfBlocks(rel) > 0;

	if (rel != NULL)
		table_close(rel, AccessShareLock);
	return any;
}

bool
outbox_lock_for_emptying(void)
{
	Oid			oid = outbox_oid();
	Relation	rel;

	if (!OidIsValid(oid) || !has_rows(oid) || !decoding_allows_truncation() ||
		(rel = try_table_open(oid, AccessExclusiveLock)) == NULL)
		return false;
	if (OidIsValid(rel->rd_rel->reltoastrelid))
		LockRelationOid(rel->rd_rel->reltoastrelid, AccessExclusiveLock);
	table_close(rel, NoLock);
	return true;
}

/*
 * Unlike TRUNCATE, this fires no trigger.  A background worker must not run a user's code: it is a
 * superuser, and lacks the state of a session.
 */
void
outbox_empty(void)
{
	Relation	rel = table_open(outbox_oid(), NoLock);

	/* A logical slot that started inside a subtransaction would fail an assertion of the server. */
	StrmAssert(!IsSubTransaction());
	CheckTableNotInUse(rel, "TRUNCATE");
	CheckTableForSerializableConflictIn(rel);
	SetNewStorage(rel);
	if (OidIsValid(rel->rd_rel->reltoastrelid))
	{
		Relation	toast = table_open(rel->rd_rel->reltoastrelid, NoLock);

		SetNewStorage(toast);
		table_close(toast, NoLock);
	}
	(void) RebuildIndexes(rel);
	pgstat_count_truncate(rel);
	table_close(rel, NoLock);
}

/*
 * The apply worker skips a table's changes until its copy is done, and the copy lacks whatever a
 * checkpoint has discarded.  So the outbox is subscribed to as with copy_data = false.
 */
bool
outbox_skip_initial_copy(Oid subscription)
{
	Relation	catalog = table_open(SubscriptionRelRelationId, RowExclusiveLock);
	HeapTuple	tuple = SearchSysCacheCopy2(SUBSCRIPTIONRELMAP, ObjectIdGetDatum(outbox_oid()),
											ObjectIdGetDatum(subscription));
	Form_pg_subscription_rel row = tuple ? (Form_pg_subscription_rel) GETSTRUCT(tuple) : NULL;

	/* A sync worker may have picked up the row of an earlier transaction. */
	if (row != NULL && row->srsubstate == SUBREL_STATE_INIT &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data)))
	{
		row->srsubstate = SUBREL_STATE_READY;
		CatalogTupleUpdate(catalog, &tuple->t_self, tuple);
	}
	table_close(catalog, RowExclusiveLock);
	return row != NULL;
}

bool
outbox_in_initial_copy(Relation rel)
{
	XLogRecPtr	lsn;

	return GetSubscriptionRelState(MySubscription->oid, RelationGetRelid(rel), &lsn) ==
		SUBREL_STATE_DATASYNC;
}
