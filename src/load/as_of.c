/*
 * as_of.c
 *	  Loading one stream into private memory, as a snapshot sees it in the tables.
 *
 *	1. One pass over the journal notes which rows concern which stream.  All streams share it.
 *	2. The stream's state is read, if the snapshot sees one.
 *	3. Its later change sets are applied by number, as in any load.
 *	4. So are those of prepared transactions that have committed, but had no number yet.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/tableam.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "engine/state.h"
#include "heap/indexes.h"
#include "heap/version.h"
#include "journal/prepared_table.h"
#include "load/as_of.h"
#include "load/replay.h"

/* A journal row has a change set for a stream. */
typedef struct Mention
{
	int64		stored_id;
	Size		row;			/* in JournalRows.numbered */
} Mention;

struct JournalIndex
{
	Db		   *db;
	SavedWhole	whole;
	JournalRows rows;			/* its loader and tables are set only during a call */
	Oid			files[2];		/* of the tables, which VACUUM FULL changes */
	Mention    *mentions;		/* sorted */
	Size		n;
	Size		cap;
};

/* One call, whose memory is in a context of its own. */
typedef struct Visit
{
	JournalIndex *index;
	Snapshot	snap;
	Loader		ld;
	MemoryContext caller;

	/* of a load */
	SharedStream *ss;
	Size		size;			/* of its region */
	double		growth;			/* if that is too small, by how much; otherwise 0 */
} Visit;

static void
begin_visit(Visit *v, JournalIndex *index, Snapshot snap)
{
	/* After DROP EXTENSION, the snapshot would find the new tables empty. */
	if (strm_catalog_oid() != index->db->catalog)
		strm_raise_dropped();
	*v = (Visit) {index, snap, .caller = CurrentMemoryContext};
	MemoryContextSwitchTo(AllocSetContextCreate(v->caller, "stream rebuilding",
												ALLOCSET_DEFAULT_SIZES));
	load_begin(&v->ld, index->db);
	v->ld.is_private = true;
	index->rows.ld = &v->ld;
}

static void
open_journal(Visit *v)
{
	v->ld.whole = v->index->whole;
	for (int i = 0; i < 2; i++)
		v->index->rows.table[i] = journal_needed(&v->ld.whole, i)
			? strm_table_open(TABLE_JOURNAL(i), AccessShareLock) : NULL;
}

static Oid
file_of(Relation table)
{
	return table != NULL ? table->rd_rel->relfilenode : InvalidOid;
}

static void
end_visit(Visit *v)
{
	for (int i = 0; i < 2; i++)
		if (v->index->rows.table[i] != NULL)
			table_close(v->index->rows.table[i], AccessShareLock);
	MemoryContextDelete(MemoryContextSwitchTo(v->caller));
}

/* --- the index --- */

static void
read_whole(void *whole)
{
	saved_whole(whole);
}

/* It judges each row itself, for the reason in as_of_catalog.c. */
static void
add_table(Visit *v, int table, Relation rel)
{
	JournalRows *rows = &v->index->rows;
	TableScanDesc scan = BeginTableScan(rel, SnapshotAny);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	MemoryContext work = MemoryContextSwitchTo(v->caller);

	while (table_scan_getnextslot(scan, ForwardScanDirection, slot))
	{
		CHECK_FOR_INTERRUPTS();
		if (table_tuple_satisfies_snapshot(rel, slot, v->snap))
			replay_add_row(rows, table, ExecFetchSlotHeapTuple(slot, false, NULL));
	}
	MemoryContextSwitchTo(work);
	ExecDropSingleTupleTableSlot(slot);
	table_endscan(scan);
	if (v->ld.whole.generation[table] != 0 && !rows->marked[table])
		ereport(ERROR,
				(errcode(ERRCODE_SNAPSHOT_TOO_OLD),
				 errmsg("snapshot is too old to read streams"),
				 errdetail("The journal that it needs has been truncated."),
				 RecoveryInProgress() ? errhint("Turn on hot_standby_feedback.")
				 : errhint("Repeat the read in a new transaction.")));
}

static void
add_mention(Visit *v, int64 stored_id, Size row)
{
	JournalIndex *index = v->index;

	GROW_IN(v->caller, index->mentions, index->n, index->cap, 1);
	APPEND(index->mentions, index->n, index->cap) = (Mention) {stored_id, row};
}

static int
compare_mentions(const void *a, const void *b)
{
	const Mention *x = a;
	const Mention *y = b;

	if (x->stored_id != y->stored_id)
		return x->stored_id < y->stored_id ? -1 : 1;
	return (x->row > y->row) - (x->row < y->row);
}

JournalIndex *
as_of_index(Db *db, Snapshot snap)
{
	JournalIndex *index = palloc0(sizeof(JournalIndex));
	JournalRows *rows = &index->rows;
	Visit		v;

	index->db = db;
	begin_visit(&v, index, snap);
	saved_as_of(snap, read_whole, &index->whole);
	rows->after = index->whole.covered;
	open_journal(&v);
	for (int i = 0; i < 2; i++)
	{
		index->files[i] = file_of(rows->table[i]);
		if (rows->table[i] != NULL)
			add_table(&v, i, rows->table[i]);
	}
	replay_sort(rows);
	for (Size i = 0; i < rows->numbered.n; i++)
	{
		ReadyRow	row;
		int64		only = replay_peek(rows, &rows->numbered.row[i], &row);

		CHECK_FOR_INTERRUPTS();
		if (only != 0)
			add_mention(&v, only, i);
		for (uint32 k = 0; only == 0 && k < row.nsets; k++)
			add_mention(&v, row.sets[k].set.stream_id, i);
	}
	if (index->n > 1)
		qsort(index->mentions, index->n, sizeof(Mention), compare_mentions);
	end_visit(&v);
	return index;
}

/* The first mention of this stream or a later one. */
static Size
mentions_from(const JournalIndex *index, int64 stored_id)
{
	Size		lo = 0;
	Size		hi = index->n;

	while (lo < hi)
	{
		Size		mid = lo + (hi - lo) / 2;

		if (index->mentions[mid].stored_id < stored_id)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

/* --- a stream --- */

/* Returns false if the region is too small. */
static bool
fits(const Visit *v, EngStatus status)
{
	if (status != ENG_OK && status != ENG_NOMEM)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("stream number %lld is corrupt as this snapshot sees it",
						(long long) v->ss->stored_id),
				 errhint("Repeat the read in a new transaction.  If it fails again, run "
						 "stream.xcheck().")));
	return status == ENG_OK;
}

static void
read_state(Visit *v)
{
	Relation	rel = strm_table_open(TABLE_STATE, AccessShareLock);
	Relation	index = index_open(required_index(rel, INDEX_STATE_PKEY), AccessShareLock);
	StatePieces pieces = {.stream_id = v->ss->stored_id};
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_state_stream_id, BTEqualStrategyNumber, F_INT8EQ,
				Int64GetDatum(pieces.stream_id));
	scan = systable_beginscan_ordered(rel, index, v->snap, 1, &key);
	while ((tuple = systable_getnext_ordered(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[Natts_state];
		bool		nulls[Natts_state];

		CHECK_FOR_INTERRUPTS();
		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
		load_state_piece(&v->ld, &pieces, tuple, values);
	}
	systable_endscan_ordered(scan);
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
	if (pieces.bad || (pieces.n == 0 && pieces.stream_id <= v->ld.whole.complete))
		(void) fits(v, ENG_CORRUPT);
	if (pieces.n == 0)
		return;
	strm_check_format("state", v->ld.payload, pieces.size, STATE_FORMAT);

	/* At that time all idempotency keys have expired, and so take no memory. */
	if (!fits(v, state_read_at(v->ss->arena, &v->ss->stream, (const uint8 *) v->ld.payload,
							   pieces.size, ARENA_SHRINK, PG_INT64_MAX)))
		v->growth = 2 + 4.0 * pieces.size / v->size;
}

/* Returns false if the region is too small. */
static bool
apply_row(Visit *v, const ReadyRow *row)
{
	CHECK_FOR_INTERRUPTS();
	for (ReadySet *ready = row->sets; ready < row->sets + row->nsets; ready++)
	{
		SetContents contents;
		EngStatus	status = ENG_CORRUPT;

		if (ready->set.stream_id != v->ss->stored_id)
			continue;
		ready->ss = v->ss;
		if (replay_prepare(row, ready, &contents))
		{
			contents.old = true;
			LWLockAcquire(&v->ss->lock, LW_EXCLUSIVE);
			status = replay_apply(v->ss, &contents);
			LWLockRelease(&v->ss->lock);
		}
		if (!fits(v, status))
			return false;
	}
	return true;
}

static void
read_journal(Visit *v)
{
	JournalIndex *index = v->index;
	Size		first = mentions_from(index, v->ss->stored_id);
	Size		end = mentions_from(index, v->ss->stored_id + 1);

	for (Size i = first; i < end && v->growth == 0; i++)
	{
		const RowRef *ref = &index->rows.numbered.row[index->mentions[i].row];
		ReadyRow	row;

		if ((uint64) ref->num <= v->ss->stream.applied)
			continue;
		replay_read(&index->rows, ref, &row);

		/* A backlog grows with the rows, but a queue does not, so the guess is limited. */
		if (!apply_row(v, &row))
			v->growth = Max(Min(1.25 * (end - first) / (i + 1 - first), 8),
							2 + 2.0 * row.bytes / v->size);
	}
}

static void
read_prepared(Visit *v)
{
	Relation	rel = strm_table_open(TABLE_PREPARED, AccessShareLock);
	PreparedScan s;

	prepared_scan_begin(&s, rel, NULL, v->snap);
	for (bool more = prepared_scan_next(&s); more && v->growth == 0;)
	{
		RowRef		ref = {.piece_set = s.row.key, .table = ROW_PREPARED, .tid = s.tuple->t_self};
		Size		bytes = 0;
		ReadyRow	row;

		for (; more && s.row.key == ref.piece_set; more = prepared_scan_next(&s))
		{
			prepared_check_piece(&s, ref.piece++);
			load_reserve(&v->ld, bytes + s.row.len);
			memcpy(v->ld.payload + bytes, s.row.data, s.row.len);
			bytes += s.row.len;
		}
		replay_parse(&v->ld, &ref, bytes, &row);
		if (!apply_row(v, &row))
			v->growth = 2 + 2.0 * bytes / v->size;
	}
	prepared_scan_end(&s);
	table_close(rel, AccessShareLock);
}

static void
read_stream(void *visit)
{
	Visit	   *v = visit;

	read_state(v);
	read_journal(v);
	read_prepared(v);
}

/* Its id keeps its cached segment rows apart from those of streams, and of a standby's copies. */
static void
begin_stream(PrivateStream *stream, const Db *db, const SeenStream *seen, void *region, Size size)
{
	static int64 last_id = PG_INT64_MIN;
	SharedStream *ss = &stream->ss;

	if (arena_format(region, size) != ENG_OK ||
		arena_open(&stream->arena, region, NULL, NULL, NULL) != ENG_OK)
		elog(ERROR, "could not format an arena of %zu bytes", size);
	*ss = (SharedStream) {
		.id = ++last_id, .stored_id = seen->stored_id, .state = SS_LIVE, .arena = &stream->arena,
		.db = (EngHandle) ((const char *) db - StrmArena.base)
	};
	strm_lwlock_init(&ss->lock);
	pg_atomic_init_u32(&ss->q_len, 0);
	pg_atomic_init_u32(&ss->merge_wanted, 0);
	stream_init(&ss->stream, seen->node_max_bytes, seen->node_max_entries);
}

AsOfResult
as_of_load(JournalIndex *index, Snapshot snap, int64 stored_id, void *region, Size *size,
		   PrivateStream *stream)
{
	AsOfResult	result = AS_OF_LOADED;
	SeenStream	seen = {stored_id};
	bool		exists;
	Visit		v;

	begin_visit(&v, index, snap);
	open_journal(&v);
	exists = as_of_find(snap, stored_id, NULL, 0, &seen);
	begin_stream(stream, index->db, &seen, region, *size);
	v.ss = &stream->ss;
	v.size = *size;
	if (index->files[0] != file_of(index->rows.table[0]) ||
		index->files[1] != file_of(index->rows.table[1]))
		result = AS_OF_STALE;
	else if (exists)
		saved_as_of(snap, read_stream, &v);
	end_visit(&v);
	if (v.growth == 0)
		return result;
	*size *= v.growth;
	return AS_OF_TOO_SMALL;
}
