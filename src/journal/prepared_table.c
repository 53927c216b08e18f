/*
 * prepared_table.c
 *	  Writing, consuming and loading the rows of stream.prepared.
 *
 * Nothing here takes a snapshot: the callers run during commit, or in transactions that may be
 * serializable.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/indexing.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "journal/prepared_table.h"

enum
{
	Anum_prepared_xid = 1,
	Anum_prepared_piece,
	Anum_prepared_crc,
	Anum_prepared_bytes,
	Natts_prepared = Anum_prepared_bytes
};

typedef struct PreparedRow
{
	int64		key;
	int32		piece;
	pg_crc32c	crc;
	const char *data;
	Size		len;
} PreparedRow;

typedef struct RowScan
{
	Relation	rel;
	Relation	index;
	SysScanDesc scan;
	HeapTuple	tuple;
	PreparedRow row;
} RowScan;

#define PIECES_BAD	"a piece is missing or its checksum is wrong"

void		(*prepared_recover) (Loader *ld, const StoredPrepared *stored);

/* --- writing --- */

static void
write_piece(PreparedWriter *w)
{
	Datum		values[Natts_prepared] = {
		Int64GetDatum(w->key), Int32GetDatum(w->npieces),
		Int32GetDatum((int32) journal_crc(w->piece.data, w->used)), PointerGetDatum(&w->piece)
	};
	bool		nulls[Natts_prepared] = {false};
	HeapTuple	tuple;

	SET_VARSIZE(&w->piece, VARHDRSZ + w->used);
	tuple = heap_form_tuple(RelationGetDescr(w->rel), values, nulls);
	CatalogTupleInsert(w->rel, tuple);
	heap_freetuple(tuple);
	w->npieces++;
	w->used = 0;
}

static void
put(PayloadSink *sink, const void *data, Size len)
{
	PreparedWriter *w = (PreparedWriter *) sink;

	for (Size done = 0, n; done < len; done += n)
	{
		if (w->used == JOURNAL_PIECE)
			write_piece(w);
		n = Min(len - done, JOURNAL_PIECE - w->used);
		memcpy(w->piece.data + w->used, (const char *) data + done, n);
		w->used += n;
	}
}

void
prepared_write_begin(PreparedWriter *w, Relation rel, int64 key)
{
	w->sink.put = put;
	w->rel = rel;
	w->key = key;
	w->npieces = 0;
	w->used = 0;
}

int32
prepared_write_end(PreparedWriter *w)
{
	write_piece(w);
	table_close(w->rel, NoLock);
	return w->npieces;
}

/* --- reading --- */

/* In key order; key NULL: all rows. */
static void
scan_begin(RowScan *s, Relation rel, const int64 *key, Snapshot snap)
{
	ScanKeyData condition;

	ScanKeyInit(&condition, Anum_prepared_xid, BTEqualStrategyNumber, F_INT8EQ,
				Int64GetDatum(key != NULL ? *key : 0));
	s->rel = rel;
	s->index = index_open(PrimaryKeyIndex(rel), AccessShareLock);
	s->scan = systable_beginscan_ordered(rel, s->index, snap, key != NULL, &condition);
}

static bool
scan_next(RowScan *s)
{
	Datum		values[Natts_prepared];
	bool		nulls[Natts_prepared];
	bytea	   *bytes;

	CHECK_FOR_INTERRUPTS();
	s->tuple = systable_getnext_ordered(s->scan, ForwardScanDirection);
	if (s->tuple == NULL)
		return false;
	heap_deform_tuple(s->tuple, RelationGetDescr(s->rel), values, nulls);
	for (int i = 0; i < Natts_prepared; i++)
		if (nulls[i])
			load_unsound("prepared", &s->tuple->t_self, "a column is null");
	bytes = (bytea *) PG_DETOAST_DATUM_PACKED(values[Anum_prepared_bytes - 1]);
	s->row = (PreparedRow) {
		DatumGetInt64(values[Anum_prepared_xid - 1]),
		DatumGetInt32(values[Anum_prepared_piece - 1]),
		(pg_crc32c) DatumGetInt32(values[Anum_prepared_crc - 1]),
		VARDATA_ANY(bytes), VARSIZE_ANY_EXHDR(bytes)
	};
	return true;
}

static void
scan_end(RowScan *s)
{
	systable_endscan_ordered(s->scan);
	index_close(s->index, AccessShareLock);
}

static void
check_piece(const RowScan *s, int32 expected)
{
	if (s->row.piece != expected || !EQ_CRC32C(journal_crc(s->row.data, s->row.len), s->row.crc))
		load_unsound("prepared", &s->tuple->t_self, PIECES_BAD);
}

void
prepared_table_take(Relation rel, int64 key, int32 npieces, PayloadSink *sink)
{
	RowScan		s;
	int32		n = 0;

	for (scan_begin(&s, rel, &key, SnapshotSelf); scan_next(&s); n++)
	{
		check_piece(&s, n);
		if (sink != NULL)
			sink->put(sink, s.row.data, s.row.len);
		CatalogTupleDelete(rel, &s.tuple->t_self);
	}
	scan_end(&s);
	if (n != npieces)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("table \"stream.prepared\" has %d rows with xid %lld, instead of %d",
						n, (long long) key, npieces)));
}

bool
prepared_table_has(TransactionId xid, Snapshot snap)
{
	Relation	rel;
	RowScan		s;
	int64		key = xid;
	bool		found;

	if (!OidIsValid(strm_table_oid(TABLE_PREPARED)))
		return false;
	rel = strm_table_open(TABLE_PREPARED, AccessShareLock);
	scan_begin(&s, rel, &key, snap);
	found = scan_next(&s);
	scan_end(&s);
	table_close(rel, AccessShareLock);
	return found;
}

bool
prepared_table_fits(void)
{
	Relation	rel;
	SnapshotData dirty;
	RowScan		s;
	uint64		needed = 0;

	if (!OidIsValid(strm_table_oid(TABLE_PREPARED)))
		return true;
	rel = strm_table_open(TABLE_PREPARED, AccessShareLock);
	InitDirtySnapshot(dirty);
	for (scan_begin(&s, rel, NULL, &dirty); scan_next(&s);)
		needed += PREPARED_MEMORY(s.row.len);
	scan_end(&s);
	table_close(rel, AccessShareLock);
	if (needed > strm_memory_free())
		(void) strm_evict(needed);
	return needed <= strm_memory_free();
}

/* --- loading --- */

/* Its rows vanish from a dirty snapshot, perhaps in the middle of the scan. */
static bool
was_rolled_back(const StoredPrepared *stored)
{
	return TransactionIdDidAbort(stored->info.xid);
}

static void
recover(Loader *ld, const StoredPrepared *stored)
{
	if (stored->npieces > 0 && !was_rolled_back(stored))
		prepared_recover(ld, stored);
}

void
load_prepared(Loader *ld)
{
	Relation	rel;
	SnapshotData dirty;
	RowScan		s;
	StoredPrepared stored = {0};

	/* what an interrupted load has left */
	strm_prepared_discard(ld->db->dboid, ld->db->catalog);
	if (!OidIsValid(strm_table_oid(TABLE_PREPARED)))
		return;
	rel = strm_table_open(TABLE_PREPARED, AccessShareLock);
	InitDirtySnapshot(dirty);
	for (scan_begin(&s, rel, NULL, &dirty); scan_next(&s);)
	{
		TransactionId xmin = HeapTupleHeaderGetXmin(s.tuple->t_data);
		bool		restored = xmin != s.row.key;

		/* A restore that bypasses the triggers is still writing it. */
		if (restored && TransactionIdIsValid(dirty.xmin))
			continue;
		if (restored)
			load_met(ld, s.tuple);
		if (stored.npieces == 0 || s.row.key != stored.info.key)
		{
			recover(ld, &stored);
			stored = (StoredPrepared) {
				.info = {.key = s.row.key, .xid = restored ? RESTORED_XID : xmin, .delays = true}
			};
		}
		check_piece(&s, stored.npieces++);
		load_reserve(ld, stored.size + s.row.len);
		memcpy(ld->payload + stored.size, s.row.data, s.row.len);
		stored.size += s.row.len;
		stored.tid = s.tuple->t_self;
	}
	recover(ld, &stored);
	scan_end(&s);
	table_close(rel, AccessShareLock);
}
