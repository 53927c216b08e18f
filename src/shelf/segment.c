/*
 * segment.c
 *	  Scanning a stream's segment rows.  See segment.h.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "compat.h"
#include "heap/compress.h"
#include "heap/indexes.h"
#include "heap/latest.h"
#include "shelf/segment.h"
#include "store/validated.h"

/* --- tuples --- */

/* The comparison that the index has for its ids. */
static Oid
id_operator(Relation index, StrategyNumber strategy)
{
	Oid			type = index->rd_opcintype[1];

	return get_opcode(get_opfamily_member(index->rd_opfamily[1], type, type, strategy));
}

static void
open_table(SegmentScan *s, int64 stream_id, LOCKMODE mode)
{
	if (mode == RowExclusiveLock)
		CommandCounterIncrement();	/* this transaction may have written some of them */
	*s = (SegmentScan) {strm_table_open(TABLE_SHELF, mode), .stream_id = stream_id};
	s->index = index_open(required_index(s->rel, INDEX_SHELF_PKEY), AccessShareLock);
}

static void
start(SegmentScan *s, StrategyNumber strategy, StreamId id, ScanDirection direction)
{
	ScanKeyData key[2];

	s->id = id;
	s->direction = direction;
	s->peeked = false;
	ScanKeyInit(&key[0], Anum_shelf_stream_id, BTEqualStrategyNumber, F_INT8EQ,
				Int64GetDatum(s->stream_id));
	ScanKeyInit(&key[1], Anum_shelf_id, strategy, id_operator(s->index, strategy),
				PointerGetDatum(&s->id));
	s->scan = systable_beginscan_ordered(s->rel, s->index,
										 s->snapshot != NULL ? SnapshotAny : saved_read_snapshot(),
										 2, key);
}

static void
start_at(SegmentScan *s, StreamId id, bool back)
{
	SavedNode	key = {id};

	start(s, BTLessEqualStrategyNumber, id, BackwardScanDirection);
	if (back)
		return;
	(void) segment_peek(s, &key);
	systable_endscan_ordered(s->scan);
	start(s, BTGreaterEqualStrategyNumber, key.id, ForwardScanDirection);
}

void
segment_begin(SegmentScan *s, int64 stream_id, StrategyNumber strategy, StreamId id,
			  ScanDirection direction, LOCKMODE mode)
{
	open_table(s, stream_id, mode);
	start(s, strategy, id, direction);
}

void
segment_begin_at(SegmentScan *s, int64 stream_id, StreamId id, bool back, LOCKMODE mode)
{
	open_table(s, stream_id, mode);
	start_at(s, id, back);
}

void
segment_begin_snapshot(SegmentScan *s, int64 stream_id, StreamId id, bool back)
{
	open_table(s, stream_id, AccessShareLock);
	s->snapshot = latest_snapshot(s->rel);
	start_at(s, id, back);
}

void
segment_end(SegmentScan *s)
{
	if (s->row.lp != NULL)
		segment_free_node(s->row.lp);
	if (s->owns_open && s->open->block.room != NULL)
		pfree(s->open->block.room);
	if (s->owns_open)
		pfree(s->open);
	systable_endscan_ordered(s->scan);
	if (s->snapshot != NULL)
		UnregisterSnapshot(s->snapshot);
	index_close(s->index, AccessShareLock);
	/* On a standby, WAL replay would wait for the lock. */
	table_close(s->rel, RecoveryInProgress() ? AccessShareLock : NoLock);
}

static HeapTuple
peek_tuple(SegmentScan *s)
{
	while (!s->peeked)
	{
		s->ahead = systable_getnext_ordered(s->scan, s->direction);
		s->peeked = s->ahead == NULL || s->snapshot == NULL ||
			table_tuple_satisfies_snapshot(s->rel, s->scan->slot, s->snapshot);
	}
	return s->ahead;
}

/* Returns false at the end. */
static bool
peek_columns(SegmentScan *s, Datum *values, SavedNode *key)
{
	bool		nulls[Natts_shelf];

	if (peek_tuple(s) == NULL)
		return false;
	heap_deform_tuple(s->ahead, RelationGetDescr(s->rel), values, nulls);
	*key = (SavedNode) {
		*(StreamId *) DatumGetPointer(values[Anum_shelf_id - 1]),
			(uint64) DatumGetInt64(values[Anum_shelf_before - 1]),
			(uint64) DatumGetInt64(values[Anum_shelf_bytes_before - 1])
	};
	return true;
}

bool
segment_peek(SegmentScan *s, SavedNode *key)
{
	Datum		values[Natts_shelf];

	return peek_columns(s, values, key);
}

bool
segment_pass(SegmentScan *s, ItemPointerData *tid)
{
	CHECK_FOR_INTERRUPTS();
	if (peek_tuple(s) == NULL)
		return false;
	*tid = s->ahead->t_self;
	s->peeked = false;
	return true;
}

/* --- rows --- */

/* NULL if it is corrupt. */
static NodeBlock *
open_block(SegmentScan *s, const uint8 *bytes, Size size)
{
	const SegmentRow *row = &s->row;
	OpenBlock  *open = s->open;

	if (open == NULL)
	{
		open = s->open = MemoryContextAlloc(GetMemoryChunkContext(s->scan), sizeof(OpenBlock));
		s->owns_open = true;
		open->size = open->room_cap = 0;
		open->block.room = NULL;
	}
	if (open->size == size && open->crc == row->crc && sid_cmp(open->id, row->key.id) == 0 &&
		memcmp(open->bytes, bytes, size) == 0)
		return &open->block;
	open->size = 0;
	if (size > sizeof(open->bytes) ||
		!EQ_CRC32C(journal_crc(memcpy(open->bytes, bytes, size), size), row->crc) ||
		!block_open(&open->block, open->bytes, size, row->key.id))
		return NULL;
	if (open->block.room_bytes > open->room_cap)
	{
		Size		cap = open->block.room_bytes + open->block.room_bytes / 4;
		uint8	   *room = MemoryContextAlloc(GetMemoryChunkContext(open), cap);

		if (open->block.room != NULL)
			pfree(open->block.room);
		open->block.room = room;
		open->room_cap = cap;
	}
	open->id = row->key.id;
	open->crc = row->crc;
	open->size = size;
	return &open->block;
}

/* A block is written inline and uncompressed, but an older follower compresses it. */
static void
read_bytes(SegmentScan *s, Datum stored)
{
	SegmentRow *row = &s->row;
	Pointer		value = DatumGetPointer(stored);
	bytea	   *copy;
	uint8	   *bytes;
	Size		size;

	if (!VARATT_IS_EXTERNAL(value) && !VARATT_IS_COMPRESSED(value) &&
		is_block((uint8 *) VARDATA_ANY(value), VARSIZE_ANY_EXHDR(value)))
	{
		row->block = open_block(s, (uint8 *) VARDATA_ANY(value), VARSIZE_ANY_EXHDR(value));
		return;
	}
	copy = decompress_value(stored);
	if (copy == NULL)
		return;
	bytes = (uint8 *) VARDATA(copy);
	size = VARSIZE(copy) - VARHDRSZ;
	if (is_block(bytes, size))
		row->block = open_block(s, bytes, size);
	else if (EQ_CRC32C(journal_crc(bytes, size), row->crc) &&
			 size > LP_EMPTY_SIZE + 2 * LP_INT32_SIZE && lp_check_frame(bytes, size))
		row->lp = bytes;
	if (row->lp == NULL)
		pfree(copy);
}

/* The number of the row's nodes that begin below the id. */
static int
nodes_below(const SegmentRow *row, StreamId id)
{
	int			n = row->nnodes;

	while (n > 1 && sid_cmp(row->block->nodes[n - 1].master, id) >= 0)
		n--;
	return sid_cmp(row->key.id, id) < 0 ? n : 0;
}

SegmentRow *
segment_next(SegmentScan *s)
{
	SegmentRow *row = &s->row;
	Datum		values[Natts_shelf];

	do
	{
		int			all;

		CHECK_FOR_INTERRUPTS();
		if (row->lp != NULL)
			segment_free_node(row->lp);
		if (ScanDirectionIsBackward(s->direction) && row->nnodes > 0)
		{
			row->has_next = true;
			row->next = row->key;
		}
		row->lp = NULL;
		row->block = NULL;
		if (!peek_columns(s, values, &row->key))
			return NULL;
		row->tid = s->ahead->t_self;
		row->crc = (pg_crc32c) DatumGetInt32(values[Anum_shelf_crc - 1]);
		read_bytes(s, values[Anum_shelf_bytes - 1]);
		s->peeked = false;
		if (ScanDirectionIsForward(s->direction))
			row->has_next = segment_peek(s, &row->next);
		row->nnodes = all = row->block != NULL ? row->block->nnodes : 1;
		if (row->has_next)
			row->nnodes = nodes_below(row, row->next.id);
		row->overlaps = row->nnodes < all;
	} while (row->nnodes == 0);
	return row;
}

bool
segment_plain_is_valid(const SegmentScan *s)
{
	const SegmentRow *row = &s->row;
	Size		size = node_bytes(row->lp);
	uint64		identity[] = {row->key.id.ms, row->key.id.seq, size, row->crc};
	uint32		fingerprint = hash_bytes((const uint8 *) identity, sizeof(identity)) | 1;
	uint32		first = murmurhash32(hash_combine(MyDatabaseId, (uint32) s->stream_id));
	pg_atomic_uint32 *slot = strm_validated_slot(first + row->key.bytes_before / VALIDATED_STRIDE);

#ifndef USE_ASSERT_CHECKING
	if (pg_atomic_read_u32(slot) == fingerprint)
		return true;
#endif
	if (!node_validate(row->lp, size, row->key.id))
		return false;
	pg_atomic_write_u32(slot, fingerprint);
	return true;
}

/* --- nodes --- */

SavedNode
segment_node_key(const SegmentRow *row, int node)
{
	const BlockNode *in;

	if (node == 0)
		return row->key;
	in = &row->block->nodes[node];
	return (SavedNode) {
		in->master, row->key.before + in->before, row->key.bytes_before + in->bytes_before
	};
}

int
segment_node_at(const SegmentRow *row, StreamId id)
{
	return !sid_next(&id) ? row->nnodes - 1 : Max(nodes_below(row, id), 1) - 1;
}

uint8 *
segment_take_node(SegmentRow *row, int node)
{
	uint8	   *lp = row->lp;

	row->lp = NULL;
	if (row->block == NULL)
		return lp;
	lp = (uint8 *) palloc(VARHDRSZ + row->block->nodes[node].bytes + BLOCK_SLACK) + VARHDRSZ;
	if (block_node(row->block, node, lp))
	{
#ifdef USE_ASSERT_CHECKING
		StrmAssert(node_validate(lp, node_bytes(lp), row->block->nodes[node].master));
#endif
		return lp;
	}
	segment_free_node(lp);
	return NULL;
}
