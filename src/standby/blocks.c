/*
 * blocks.c
 *	  Which blocks of the extension's tables a pass must read.
 *
 * Rows come from the heap.  The local WAL only says which blocks replay has changed; where it
 * cannot be read, or the tables are smaller than it, all blocks count as changed.  A commit
 * changes no block, so a block is read again as long as it has rows of a running transaction.
 *
 * So each row is in a changed block of the first pass that sees it.  A rebuild relies on that to
 * find the journal rows that no state covers; see blocks_note_unsaved.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "utils/snapmgr.h"

#include "journal/prepared_table.h"
#include "standby/pass.h"

#define LITTLE_WAL	((uint64) 256 * 1024)	/* is read whatever the size of the tables */

static BlockNumber
table_blocks(Pass *pass, PassTable table)
{
	TablePosition *position = &pass->standby->tables[table];

	if (pass->nblocks[table] == InvalidBlockNumber)
	{
		pass->nblocks[table] = RelationGetNumberOfBlocks(pass->table[table]);
		position->most_blocks = Max(position->most_blocks, pass->nblocks[table]);
	}
	return pass->nblocks[table];
}

/* Includes the blocks that were truncated: their rows are gone, which is a change. */
void
blocks_all(Pass *pass, PassTable table)
{
	BlockNumber n;

	if (pass->table[table] == NULL)
		return;
	n = table_blocks(pass, table);
	if (table == PASS_CATALOG || table == PASS_PRIVILEGE)
		n = pass->standby->tables[table].most_blocks;
	pass->changed[table] = bms_add_range(pass->changed[table], 0, (int) n - 1);
}

/* --- the WAL --- */

static void
note_block(TableFile file, BlockNumber block, void *arg)
{
	Pass	   *pass = arg;

	for (int t = 0; t < NUM_WATCHED; t++)
		if (pass->table[t] != NULL && TableFileEquals(file, TableFileOf(pass->table[t])))
			pass->changed[t] = bms_add_member(pass->changed[t], (int) block);
}

/* False: not all of it could be read, for example because a segment was recycled. */
static bool
read_wal(Pass *pass)
{
	WalRange	range = {pass->standby->lsn, pass->lsn, pass->timeline};

	return wal_read(&range, PG_UINT64_MAX, note_block, pass) >= pass->lsn;
}

/* A byte of WAL costs about as much to read as a byte of the tables. */
static bool
wal_is_useful(Pass *pass)
{
	const StandbyDb *standby = pass->standby;
	uint64		affordable = LITTLE_WAL;

	if (standby->lsn == InvalidXLogRecPtr || standby->timeline != pass->timeline ||
		strm_test_point_is("no-wal"))
		return false;
	for (int t = 0; t < NUM_WATCHED && pass->lsn - standby->lsn > affordable; t++)
		if (pass->table[t] != NULL)
			affordable += (uint64) table_blocks(pass, t) * BLCKSZ;
	return pass->lsn - standby->lsn <= affordable;
}

Bitmapset *
blocks_add_unread(Bitmapset *blocks, const TablePosition *position)
{
	for (int i = 0; i < position->nranges; i++)
		blocks = bms_add_range(blocks, (int) position->unread[i].first,
							   (int) position->unread[i].last);
	return blocks;
}

/* The snapshot was taken first, so the WAL up to here has every row that it sees. */
void
blocks_find(Pass *pass)
{
	bool		from_wal;

	pass->lsn = GetXLogReplayRecPtr(&pass->timeline);
	for (int t = 0; t < NUM_WATCHED; t++)
		pass->nblocks[t] = InvalidBlockNumber;
	from_wal = wal_is_useful(pass) && read_wal(pass);
	elog(DEBUG2, "stream pass follows " UINT64_FORMAT " bytes of WAL",
		 pass->lsn - pass->standby->lsn);
	for (int t = 0; t < NUM_WATCHED; t++)
	{
		const TablePosition *position = &pass->standby->tables[t];
		bool		same_file = pass->table[t] != NULL &&
			TableFileEquals(position->file, TableFileOf(pass->table[t]));

		if (!same_file && t <= PASS_JOURNAL_1)
			pass->truncated = true;
		if (!same_file || !from_wal)
			blocks_all(pass, t);
		if (same_file)
			pass->changed[t] = blocks_add_unread(pass->changed[t], position);
	}
}

/* --- the heap --- */

static bool
is_running(TransactionId xid, Snapshot snapshot)
{
	return TransactionIdIsNormal(xid) && XidInMVCCSnapshot(xid, snapshot);
}

/* Can a commit change the row's visibility? */
static bool
is_unfinished(HeapTupleHeader row, Snapshot snapshot)
{
	if (is_running(HeapTupleHeaderGetXmin(row), snapshot))
		return true;
	if ((row->t_infomask & HEAP_XMAX_INVALID) != 0 || HEAP_XMAX_IS_LOCKED_ONLY(row->t_infomask))
		return false;
	return is_running(HeapTupleHeaderGetUpdateXid(row), snapshot);
}

/* Journal rows are never updated, so those of transactions that a pass has seen end are done. */
static TransactionId
done_before(const Pass *pass, PassTable table)
{
	uint64		xmin = pass->standby->xmin;

	if (table > PASS_JOURNAL_1 || xmin == 0 ||
		strm_full_xid(pass->snapshot->xmax) - xmin > PG_INT32_MAX / 2)
		return InvalidTransactionId;
	return (TransactionId) xmin;
}

/* Visit the block's visible rows, except those written before `done`, if that is valid. */
static void
read_block(Pass *pass, PassTable table, BlockNumber block, TransactionId done, RowVisitor visit,
		   void *arg)
{
	HeapTupleData rows[MaxHeapTuplesPerPage];
	int			n = 0;
	bool		unfinished = false;
	Buffer		buffer;
	Page		page;

	CHECK_FOR_INTERRUPTS();
	if (block >= table_blocks(pass, table))
		return;
	buffer = ReadBuffer(pass->table[table], block);
	page = BufferGetPage(buffer);
	LockBuffer(buffer, BUFFER_LOCK_SHARE);
	for (int offset = FirstOffsetNumber; offset <= PageGetMaxOffsetNumber(page); offset++)
	{
		ItemId		item = PageGetItemId(page, offset);
		HeapTuple	row = &rows[n];
		PreparedRow piece = {0};

		if (!ItemIdIsNormal(item))
			continue;
		row->t_data = (HeapTupleHeader) PageGetItem(page, item);
		if (TransactionIdIsValid(done) &&
			TransactionIdPrecedes(HeapTupleHeaderGetRawXmin(row->t_data), done))
			continue;
		row->t_len = ItemIdGetLength(item);
		row->t_tableOid = RelationGetRelid(pass->table[table]);
		ItemPointerSet(&row->t_self, block, offset);
		if (table == PASS_PREPARED && !prepared_first_piece(pass->table[table], row, &piece))
			continue;
		unfinished = unfinished || is_unfinished(row->t_data, pass->snapshot);
		if (HeapTupleSatisfiesVisibility(row, pass->snapshot, buffer))
			n++;
		else if (table == PASS_PREPARED && HeapTupleHeaderGetRawXmax(row->t_data) != 0)
			prepared_note_deleted(pass, row->t_data, piece.crc);
	}
	LockBuffer(buffer, BUFFER_LOCK_UNLOCK);
	for (int i = 0; i < n; i++)
		visit(pass, table, &rows[i], arg);
	ReleaseBuffer(buffer);
	if (unfinished)
		pass->unfinished[table] = bms_add_member(pass->unfinished[table], (int) block);
}

void
blocks_read(Pass *pass, PassTable table, BlockNumber block, RowVisitor visit, void *arg)
{
	read_block(pass, table, block, done_before(pass, table), visit, arg);
}

void
blocks_read_changed(Pass *pass, PassTable table, RowVisitor visit, void *arg)
{
	for (int block = -1; (block = bms_next_member(pass->changed[table], block)) >= 0;)
		blocks_read(pass, table, block, visit, arg);
}

/* --- the journal since the last checkpoints --- */

/*
 * An old snapshot keeps the journal from being truncated, so a rebuild must not read all of it.
 * Nor can it begin at some block, because a row lands wherever there is room.  Instead:
 *
 *	1. Each pass adds its changed journal blocks to the open set, before it reads them.
 *	2. Closing that set notes the highest number that earlier passes have seen.  A row that none of
 *	   them saw will be in a changed block again, and so in the next set.
 *	3. Once a checkpoint covers that number, the closed set is dropped and the open one is closed.
 *
 * The two sets thus have all visible rows above SavedWhole.covered, with their pieces, which the
 * same transaction wrote.  Blocks of a table that was truncated since only cost a needless read.
 */
void
blocks_note_unsaved(Pass *pass)
{
	UnsavedBlocks *unsaved = &pass->standby->unsaved;

	if (pass->ld.whole.covered >= unsaved->closed_upto)
	{
		idset_clear(&StrmArena, &unsaved->closed);
		*unsaved = (UnsavedBlocks) {
			.closed = unsaved->open, .closed_upto = pass->standby->max_number
		};
	}
	for (int t = PASS_JOURNAL_0; t <= PASS_JOURNAL_1; t++)
		for (int block = -1; (block = bms_next_member(pass->changed[t], block)) >= 0;)
		{
			StreamId	id = {t, block};

			if (idset_add(&StrmArena, &unsaved->open, id, id, ARENA_SHRINK) != ENG_OK)
				strm_raise_full();
		}
}

static Bitmapset *
add_table_blocks(Bitmapset *blocks, const IdSet *set, PassTable table)
{
	StreamId	first;
	StreamId	last = {table, 0};

	for (; idset_next(&StrmArena, set, last, &first, &last) && first.ms == table; last.seq++)
		blocks = bms_add_range(blocks, (int) first.seq, (int) last.seq);
	return blocks;
}

void
blocks_read_unsaved(Pass *pass, PassTable table, RowVisitor visit, void *arg)
{
	const UnsavedBlocks *unsaved = &pass->standby->unsaved;
	Bitmapset  *blocks = add_table_blocks(NULL, &unsaved->closed, table);

	blocks = add_table_blocks(blocks, &unsaved->open, table);
	for (int block = -1; (block = bms_next_member(blocks, block)) >= 0;)
		read_block(pass, table, block, InvalidTransactionId, visit, arg);
}

void
blocks_forget_unsaved(StandbyDb *standby)
{
	idset_clear(&StrmArena, &standby->unsaved.open);
	idset_clear(&StrmArena, &standby->unsaved.closed);
	standby->unsaved.closed_upto = 0;
}

/* --- the position --- */

/* Where there are too many ranges, the last one covers the rest. */
void
blocks_set_unread(TablePosition *position, const Bitmapset *blocks)
{
	int			n = 0;

	for (int block = -1; (block = bms_next_member(blocks, block)) >= 0;)
	{
		if (n == 0 || (n < UNREAD_RANGES && position->unread[n - 1].last + 1 < block))
			position->unread[n++].first = block;
		position->unread[n - 1].last = block;
	}
	position->nranges = n;
}

void
blocks_advance(Pass *pass)
{
	StandbyDb  *standby = pass->standby;

	standby->lsn = pass->lsn;
	standby->timeline = pass->timeline;
	standby->xmin = strm_full_xid(pass->snapshot->xmin);
	for (int t = 0; t < NUM_WATCHED; t++)
	{
		TablePosition *position = &standby->tables[t];

		position->file = pass->table[t] != NULL ? TableFileOf(pass->table[t]) : (TableFile) {0};
		blocks_set_unread(position, pass->unfinished[t]);
	}
}
