/*
 * outbox.c
 *	  The table stream.outbox.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "replication/worker_internal.h"
#include "storage/bufmgr.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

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
	Relation	rel = OidIsValid(oid) ? try_table_open(oid, RowExclusiveLock) : NULL;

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
	PopActiveSnapshot();
	table_close(rel, NoLock);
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

void
outbox_empty(void)
{
	Oid			oid = outbox_oid();
	Relation	rel;

	if (!OidIsValid(oid) || !has_rows(oid) || !decoding_allows_truncation() ||
		(rel = try_table_open(oid, AccessExclusiveLock)) == NULL)
		return;
	CheckTableNotInUse(rel, "TRUNCATE");
	TruncateUndecoded(rel);
	table_close(rel, NoLock);
}

bool
outbox_in_initial_copy(Relation rel)
{
	XLogRecPtr	lsn;

	return GetSubscriptionRelState(MySubscription->oid, RelationGetRelid(rel), &lsn) ==
		SUBREL_STATE_DATASYNC;
}
