/*
 * recover_catalog.c
 *	  Recovering the streams that a prepared transaction creates or drops.
 *
 * The transaction can end at any moment of a load, so a row is compared with what the loader saw
 * earlier, not with the transaction's state.  Nothing else changes the catalog during a load.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "compat.h"
#include "heap/indexes.h"
#include "xact/recover_catalog.h"

/* In both tables the stream's number comes first. */
static SysScanDesc
scan_stream(Relation rel, OwnIndex index, int64 stored_id, Snapshot dirty)
{
	ScanKeyData key;

	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(stored_id));
	return own_index_scan(rel, index, dirty, 1, &key);
}

/* The owner and the default grants that a new stream got.  Valid until the next call. */
static Rights *
read_rights(const CatalogRow *row)
{
	static Rights rights;		/* its array is reused */
	Relation	rel = strm_table_open(TABLE_PRIVILEGE, AccessShareLock);
	SnapshotData dirty;
	SysScanDesc scan;
	HeapTuple	tuple;

	rights.owner = row->owner;
	rights.n = 0;
	InitDirtySnapshot(dirty);
	scan = scan_stream(rel, INDEX_PRIVILEGE_STREAM, row->id, &dirty);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		StreamGrant grant;

		(void) load_privilege_row(rel, tuple, &grant);
		strm_rights_give(&rights, grant.role, grant.mask);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return &rights;
}

static void
create_stream(Loader *ld, const CatalogRow *row, Pend *p)
{
	Db		   *db = ld->db;

	p->rights = read_rights(row);
	p->ss = strm_registry_load(db, row->id, row->name, row->len, row->owner, row->node_max_bytes,
							   row->node_max_entries);
	/* The name still leads to the expired stream. */
	if (p->ss == NULL)
		p->ss = strm_registry_make(db, row->name, row->len, row->id, row->node_max_bytes,
								   row->node_max_entries, false, &p->id);
	p->create = true;
	ld->any_row = true;
}

void
recover_catalog(Loader *ld, int64 stored_id, Pend *p)
{
	Relation	rel = strm_table_open(TABLE_CATALOG, AccessShareLock);
	SnapshotData dirty;
	SysScanDesc scan;
	HeapTuple	tuple;

	InitDirtySnapshot(dirty);
	scan = scan_stream(rel, INDEX_CATALOG_PKEY, stored_id, &dirty);
	tuple = systable_getnext(scan);
	if (p->ss != NULL)
		p->dropped = p->leaves = tuple == NULL || TransactionIdIsValid(dirty.xmax);
	else if (tuple != NULL)
	{
		CatalogRow	row;

		load_catalog_row(rel, tuple, &row);
		create_stream(ld, &row, p);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
}

void
recover_catalog_register(const Pend *p, TransactionId xid)
{
	Part	   *part = STRM_PTR(Part, p->part);

	AssertLockedExclusive(p->ss);
	if (p->create)
	{
		p->ss->state = SS_PROVISIONAL;
		p->ss->creator = xid;
	}
	part->dropping = p->dropped;
	strm_part_set_exclusive(p->ss, p->part, p->dropped);
	part->keeps_alive = !p->dropped;
}

void
recover_catalog_abandon(const Pend *p)
{
	if (!p->create || p->part != 0)
		return;
	LWLockAcquire(&p->ss->lock, LW_EXCLUSIVE);
	strm_stream_discard(p->ss);
	strm_unlock(p->ss);
}

/* The sets' parts keep the streams and their names as they are. */
void
recover_catalog_heirs(Prepared *pr)
{
	for (const PreparedSet *set = pr->sets; set < pr->sets + pr->nsets; set++)
	{
		SharedStream *heir = STRM_PTR(SharedStream, set->stream);
		SharedStream *holder;
		int64		id;

		if (!STRM_PTR(ChangeSet, set->set)->create)
			continue;
		holder = strm_registry_find(STRM_PTR(Db, pr->db), STRM_PTR(char, heir->name),
									heir->name_len, &id);
		if (holder == NULL || holder == heir || !strm_lock(holder, id, LW_EXCLUSIVE))
			continue;
		if (holder->parts != 0 && STRM_PTR(Part, holder->parts)->prepared != 0)
		{
			ChangeSet  *drop = STRM_PTR(ChangeSet, STRM_PTR(Part, holder->parts)->prepared);

			drop->heir = heir->self;
			drop->heir_id = heir->id;
		}
		strm_unlock(holder);
	}
}
