/*
 * check.c
 *	  Is what was saved of a stream sound?
 *
 * State and rows are written by the same transactions.  So they fit each other
 * under any snapshot, and neither a lock nor the stream in memory is needed.
 * What can be wrong with a row by itself is what a load looks for too.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "miscadmin.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "compat.h"
#include "engine/block.h"
#include "engine/state.h"
#include "heap/compress.h"
#include "heap/indexes.h"
#include "load/load.h"

/* A stream that is dropped meanwhile loses its rows, but first its row in the
 * catalog. */
static void
tell(SavedCheck *c, const char *table, const ItemPointerData *tid, const char *problem)
{
	if (strm_catalog_has(c->stream_id))
		c->tell(c->arg, tid == NULL ? psprintf("stream.%s", table)
				: psprintf("stream.%s (%u,%u)", table, ItemPointerGetBlockNumberNoCheck(tid),
						   ItemPointerGetOffsetNumberNoCheck(tid)), problem);
}

/* For each row of the stream, in order. */
static void
each_row(SavedCheck *c, OwnTable table, void (*fn) (SavedCheck *c, HeapTuple tuple, const Datum *values, void *arg),
		 void *arg)
{
	Relation	rel = strm_table_open(table, AccessShareLock);
	OwnIndex	key_index = table == TABLE_SHELF ? INDEX_SHELF_PKEY : INDEX_STATE_PKEY;
	Relation	index = index_open(required_index(rel, key_index), AccessShareLock);
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "stream check", ALLOCSET_DEFAULT_SIZES);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, 1, BTEqualStrategyNumber, F_INT8EQ, Int64GetDatum(c->stream_id));
	scan = systable_beginscan_ordered(rel, index, GetActiveSnapshot(), 1, &key);
	while ((tuple = systable_getnext_ordered(scan, ForwardScanDirection)) != NULL)
	{
		Datum		values[Natts_shelf];	/* the wider of the two */
		bool		nulls[lengthof(values)];
		MemoryContext old = MemoryContextSwitchTo(context);

		CHECK_FOR_INTERRUPTS();
		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
		fn(c, tuple, values, arg);
		MemoryContextSwitchTo(old);
		MemoryContextReset(context);
	}
	systable_endscan_ordered(scan);
	MemoryContextDelete(context);
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
}

/* --- the state --- */

#define STATE_ROOM	((Size) 1024 * 1024)	/* enough for most */

typedef struct StateRead
{
	Loader		ld;
	StatePieces pieces;
} StateRead;

static void
state_row(SavedCheck *c, HeapTuple tuple, const Datum *values, void *arg)
{
	StateRead  *r = arg;

	load_state_piece(&r->ld, &r->pieces, tuple, values);
}

/* In memory it takes more than its bytes; how much more depends on what it has. */
static bool
decode_state(SavedCheck *c, const uint8 *state, Size size)
{
	EngStatus	st = ENG_NOMEM;

	for (Size room = Max(STATE_ROOM, 4 * size); st == ENG_NOMEM; room *= 2)
	{
		void	   *region = palloc_extended(room, MCXT_ALLOC_HUGE);

		(void) arena_format(region, room);
		(void) arena_open(&c->arena, region, NULL, NULL, NULL);
		stream_init(&c->stream, 0, 0);
		st = state_read(&c->arena, &c->stream, state, size, ARENA_SHRINK);
		if (st == ENG_NOMEM)
			pfree(region);
	}
	return st == ENG_OK;
}

static void
check_state(SavedCheck *c)
{
	StateRead	r = {.ld.payload = palloc(JOURNAL_PIECE), .ld.payload_cap = JOURNAL_PIECE};

	each_row(c, TABLE_STATE, state_row, &r);
	if (r.pieces.n == 0)
	{
		if (c->has_state)
			tell(c, "state", NULL, STATE_MISSING);
	}
	else if (r.pieces.bad)
		tell(c, "state", &r.pieces.tid, STATE_PIECES_BAD);
	else if (!decode_state(c, (const uint8 *) r.ld.payload, r.pieces.size))
		tell(c, "state", &r.pieces.tid, STATE_MALFORMED);
	else
		c->state_sound = true;
	pfree(r.ld.payload);
}

/* --- the shelf --- */

#define BLOCK_MALFORMED	"the block is malformed"

/* Does the row, sound by itself, fit the one before it, and the state? */
static const char *
check_place(SavedCheck *c, StreamId id, const uint8 *lp, uint64 before, uint64 bytes_before)
{
	const Shelf *f = &c->stream.shelf;
	StreamId	last = node_last(lp, id);
	uint32		edition = (uint32) (before >> BEFORE_BITS);
	uint64		put = shelf_before(before, 0);
	const char *problem = NULL;
	Mark		m;

	if (!sid_is_zero(c->last) && sid_cmp(id, c->last) <= 0)
		problem = "its ids overlap those of the row before";
	else if (put < c->put || bytes_before < c->put_bytes || edition < c->edition)
		problem = "it counts less before it than there is";
	c->last = last;
	c->put = put + node_live(lp);
	c->put_bytes = bytes_before + node_bytes(lp);
	c->edition = edition;
	if (problem != NULL || !c->state_sound)
		return problem;
	if (sid_cmp(last, f->saved) > 0)
		return "its ids reach above the last checkpointed id";
	if (c->put > f->put || c->put_bytes > f->put_bytes || edition > f->edition)
		return "it counts more than was checkpointed";
	if (sid_cmp(id, f->trimmed) > 0 && shelf_mark_around(&c->arena, f, id, &m) &&
		sid_cmp(m.first, id) < 0)
		return "it begins inside a merged tombstone";
	return NULL;
}

/* Counts its live entries, and returns what is wrong with its place. */
static const char *
check_node(SavedCheck *c, const SavedNode *node)
{
	const char *problem = check_place(c, node->id, node->lp, node->before, node->bytes_before);

	if (c->state_sound)
		shelf_drop_removed(&c->arena, &c->stream.shelf, node->lp, node->id, STREAMID_MIN);
	c->met += node_live(node->lp);
	return problem;
}

/* row->lp is the block.  Returns its first problem. */
static const char *
check_block(SavedCheck *c, const SavedNode *row, Size size)
{
	NodeBlock  *b = palloc(sizeof(NodeBlock));
	const char *problem = NULL;
	Size		largest = 0;
	uint8	   *lp;

	if (!block_open(b, row->lp, size, row->id))
		return BLOCK_MALFORMED;
	for (int k = 0; k < b->nnodes; k++)
		largest = Max(largest, b->nodes[k].bytes);
	b->room = palloc(b->room_bytes);
	lp = palloc(largest + BLOCK_SLACK);
	if (!block_validate(b, lp))
		return BLOCK_MALFORMED;
	for (int k = 0; k < b->nnodes; k++)
	{
		const BlockNode *in = &b->nodes[k];
		SavedNode	node = {
			in->master, row->before + in->before, row->bytes_before + in->bytes_before, lp
		};
		const char *of_node;

		if (!block_node(b, k, lp) || !node_validate(lp, in->bytes, in->master))
			return BLOCK_MALFORMED;
		of_node = check_node(c, &node);
		problem = problem != NULL ? problem : of_node;
	}
	return problem;
}

static void
shelf_row(SavedCheck *c, HeapTuple tuple, const Datum *values, void *arg)
{
	StreamId	id = *(StreamId *) DatumGetPointer(values[Anum_shelf_id - 1]);
	const char *problem;
	bytea	   *bytes;
	uint8	   *lp;
	Size		size;

	if (sid_cmp(id, c->row) <= 0 && !sid_is_zero(c->row))
		return;					/* was read before an error */
	c->row = id;
	c->passable = true;
	bytes = decompress_value(values[Anum_shelf_bytes - 1]);
	c->passable = false;
	if (bytes == NULL)
	{
		c->shelf_sound = false;
		tell(c, "shelf", &tuple->t_self, COMPRESSED_CORRUPT);
		return;
	}
	lp = (uint8 *) VARDATA(bytes);
	size = VARSIZE(bytes) - VARHDRSZ;
	if (!EQ_CRC32C(journal_crc(lp, size), (pg_crc32c) DatumGetInt32(values[Anum_shelf_crc - 1])))
		problem = NODE_CHECKSUM;
	else
	{
		SavedNode	row = {
			id, (uint64) DatumGetInt64(values[Anum_shelf_before - 1]),
			(uint64) DatumGetInt64(values[Anum_shelf_bytes_before - 1]), lp
		};

		problem = is_block(lp, size) ? check_block(c, &row, size)
			: node_validate(lp, size, id) ? check_node(c, &row) : NODE_MALFORMED;
	}
	if (problem == NULL)
		return;
	c->shelf_sound = false;
	tell(c, "shelf", &tuple->t_self, problem);
}

void
saved_check(SavedCheck *c)
{
	c->shelf_sound = c->passable = !c->begun;
	if (!c->begun)
	{
		c->begun = true;
		check_state(c);
	}
	c->passable = false;
	each_row(c, TABLE_SHELF, shelf_row, NULL);
	if (c->state_sound && c->shelf_sound && c->met != c->stream.shelf.away_live)
		tell(c, "shelf", NULL, SHELF_INCOMPLETE);
}
