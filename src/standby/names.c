/*
 * names.c
 *	  Following stream.catalog and stream.privilege.
 *
 * A deleted row may be pruned before a pass reads its block.  So the standby remembers which
 * stream each row of these tables belongs to, and compares changed blocks with that.  The streams
 * that differ are then looked up by index: the cost does not depend on the number of streams.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "lib/qunique.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"

#include "heap/indexes.h"
#include "standby/pass.h"

typedef struct BlockKey
{
	uint32		table;
	BlockNumber block;
} BlockKey;

typedef struct NameRow
{
	int64		stored_id;		/* 0: no visible row */
	TransactionId xmin;
} NameRow;

/* A value of StandbyDb.name_rows.  Rows are indexed by their offset in the block. */
typedef struct BlockRows
{
	BlockKey	key;
	int			n;
	NameRow		row[FLEXIBLE_ARRAY_MEMBER];
} BlockRows;

#define BLOCK_ROWS_SIZE(n)	(offsetof(BlockRows, row) + (n) * sizeof(NameRow))

typedef struct Changes
{
	int64	   *ids;			/* of the streams that may have changed */
	Size		n;
	Size		capacity;
	List	   *blocks;			/* the new BlockRows */
} Changes;

static void
add_id(Changes *changes, int64 stored_id)
{
	if (stored_id == 0)
		return;
	GROW(changes->ids, changes->n, changes->capacity, 1);
	APPEND(changes->ids, changes->n, changes->capacity) = stored_id;
}

/* In both tables the stream's number comes first. */
static void
note_row(Pass *pass, PassTable table, HeapTuple tuple, void *arg)
{
	BlockRows  *rows = arg;
	bool		isnull;
	Datum		id = heap_getattr(tuple, 1, RelationGetDescr(pass->table[table]), &isnull);

	rows->n = ItemPointerGetOffsetNumber(&tuple->t_self);
	rows->row[rows->n - 1].stored_id = isnull ? 0 : DatumGetInt64(id);
	rows->row[rows->n - 1].xmin = HeapTupleHeaderGetRawXmin(tuple->t_data);
}

static void
compare_block(Pass *pass, BlockKey key, Changes *changes)
{
	BlockRows  *now = palloc0(BLOCK_ROWS_SIZE(MaxHeapTuplesPerPage));
	const BlockRows *before = NULL;
	Size		known = changes->n;
	uint64_t	handle;

	now->key = key;
	blocks_read(pass, key.table, key.block, note_row, now);
	if (rax_find(&StrmArena, &pass->standby->name_rows, &key, sizeof(key), &handle))
		before = STRM_PTR(BlockRows, handle);
	for (int i = 0; i < Max(now->n, before != NULL ? before->n : 0); i++)
	{
		NameRow		old = before != NULL && i < before->n ? before->row[i] : (NameRow) {0};

		if (old.stored_id == now->row[i].stored_id && old.xmin == now->row[i].xmin)
			continue;
		add_id(changes, old.stored_id);
		add_id(changes, now->row[i].stored_id);
	}
	if (changes->n > known)
		changes->blocks = lappend(changes->blocks, now);
	else
		pfree(now);
}

static void
remember_block(StandbyDb *standby, const BlockRows *rows)
{
	EngHandle	handle = arena_alloc(&StrmArena, BLOCK_ROWS_SIZE(rows->n), ARENA_SHRINK);
	uint64_t	old = 0;

	if (handle == 0)
		strm_raise_full();
	memcpy(STRM_PTR(BlockRows, handle), rows, BLOCK_ROWS_SIZE(rows->n));
	if (rax_insert(&StrmArena, &standby->name_rows, &rows->key, sizeof(BlockKey), handle, &old,
				   ARENA_SHRINK) == ENG_NOMEM)
	{
		arena_free(&StrmArena, handle);
		strm_raise_full();
	}
	if (old != 0)
		arena_free(&StrmArena, old);
}

/* --- one stream --- */

static SysScanDesc
scan_stream(Pass *pass, PassTable table, int64 stored_id)
{
	OwnIndex	index = table == PASS_CATALOG ? INDEX_CATALOG_PKEY : INDEX_PRIVILEGE_STREAM;
	ScanKeyData key;

	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(stored_id));
	return own_index_scan(pass->table[table], index, pass->snapshot, 1, &key);
}

/* False: the stream is dropped. */
static bool
read_catalog_row(Pass *pass, int64 stored_id, CatalogRow *row, TransactionId *xmin)
{
	SysScanDesc scan = scan_stream(pass, PASS_CATALOG, stored_id);
	HeapTuple	tuple = systable_getnext(scan);

	if (tuple != NULL)
	{
		load_catalog_row(pass->table[PASS_CATALOG], tuple, row);
		row->name = pnstrdup(row->name, row->len);
		*xmin = HeapTupleHeaderGetRawXmin(tuple->t_data);
	}
	systable_endscan(scan);
	return tuple != NULL;
}

static void
set_privileges(Pass *pass, SharedStream *ss, const CatalogRow *row)
{
	static Rights rights;		/* its array is reused */
	SysScanDesc scan = scan_stream(pass, PASS_PRIVILEGE, row->id);
	HeapTuple	tuple;
	EngHandle	grants;

	rights.n = 0;
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		StreamGrant grant;

		(void) load_privilege_row(pass->table[PASS_PRIVILEGE], tuple, &grant);
		strm_rights_give(&rights, grant.role, grant.mask);
	}
	systable_endscan(scan);
	if (!strm_rights_block(&rights, ARENA_SHRINK, &grants))
		strm_raise_full();
	LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
	strm_rights_set(ss, row->owner, grants);
	strm_wake_readers_all(ss);
	strm_unlock(ss);
}

/*
 * A restarted primary can reuse the number of a stream whose drop a checkpoint has covered.  If no
 * pass ran in between, that looks like a rename.  If none has met the old stream either, the new
 * one would get its rows from a journal table that is not truncated yet.
 */
static void
check_reuse(Pass *pass, Replica *replica, const CatalogRow *row)
{
	if (pass->ld.whole.covered == pass->standby->whole.covered)
		return;
	replica->node_max_bytes = row->node_max_bytes;
	replica->node_max_entries = row->node_max_entries;
	replica->stale = true;
	replica_visit(pass, replica);
}

/* --- all of them --- */

static int
compare_ids(const void *a, const void *b)
{
	return (*(const int64 *) a > *(const int64 *) b) - (*(const int64 *) a < *(const int64 *) b);
}

/* Names move before streams are dropped, so that a name that is reused is never missing. */
static void
apply_changes(Pass *pass, const int64 *ids, Size n)
{
	NameMove   *moves = palloc_extended(n * sizeof(NameMove), MCXT_ALLOC_HUGE);
	Size		nmoves = 0;
	List	   *dropped = NIL;

	for (Size i = 0; i < n; i++)
	{
		Replica    *replica = replica_find(pass->standby, ids[i]);
		CatalogRow	row;
		TransactionId xmin = InvalidTransactionId;

		CHECK_FOR_INTERRUPTS();
		pass->ld.max_stream_id = Max(pass->ld.max_stream_id, ids[i]);
		if (!read_catalog_row(pass, ids[i], &row, &xmin))
		{
			if (replica != NULL)
				dropped = lappend(dropped, replica);
			continue;
		}
		if (replica == NULL)
		{
			replica = replica_create(pass, &row);
			/* It must have a state; the rebuild notices if that is missing. */
			replica->stale = row.id <= pass->ld.whole.complete;
			replica_visit(pass, replica);
		}
		if (xmin != replica->catalog_xid)
			check_reuse(pass, replica, &row);
		replica->catalog_xid = xmin;
		set_privileges(pass, replica_stream(replica), &row);
		moves[nmoves++] = (NameMove) {replica_stream(replica), row.name, row.len};
	}
	strm_registry_assign(pass->db, moves, nmoves);
	for (int i = 0; i < list_length(dropped); i++)
		replica_drop(pass->standby, list_nth(dropped, i));
	strm_wake_note_db(pass->db);
}

void
names_follow(Pass *pass, bool all)
{
	Changes		changes = {.capacity = 16};

	changes.ids = palloc(changes.capacity * sizeof(int64));
	for (int t = PASS_CATALOG; t <= PASS_PRIVILEGE; t++)
		for (int block = -1; (block = bms_next_member(pass->changed[t], block)) >= 0;)
			compare_block(pass, (BlockKey) {t, block}, &changes);
	for (Replica *r = NULL; all && (r = replica_after(pass->standby, r)) != NULL;)
		add_id(&changes, r->stored_id);
	if (changes.n == 0)
		return;
	qsort(changes.ids, changes.n, sizeof(int64), compare_ids);
	apply_changes(pass, changes.ids, qunique(changes.ids, changes.n, sizeof(int64), compare_ids));
	for (int i = 0; i < list_length(changes.blocks); i++)
		remember_block(pass->standby, list_nth(changes.blocks, i));
}
