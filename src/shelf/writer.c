/*
 * writer.c
 *	  Writing consecutive nodes to the segment table: as blocks of one page, or as plain rows.
 *
 *	1. Nodes wait until they should fill a page, to judge by the previous block.
 *	2. They are encoded.  If the block is too large, fewer are tried.  If it is far too small,
 *	   more may come first.
 *	3. The block is written if it saves enough, and gives back its nodes.  Otherwise they become
 *	   plain rows, and so do more and more of the following ones without a try.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/indexing.h"
#include "common/hashfn.h"
#include "utils/guc.h"
#include "utils/memutils.h"

#include "compat.h"
#include "engine/block.h"
#include "heap/compress.h"
#include "shelf/writer.h"

#define FIRST_TARGET	(32 * 1024) /* bytes of nodes */
#define NODE_MAX		(32 * 1024) /* a larger one hardly ever fits */
#define BLOCK_AIM		(BLOCK_BYTES - 120)
#define BLOCK_SHORT		(BLOCK_BYTES / 8 * 7)
#define ROW_BYTES		110		/* a row's header, key and index entry */
#define PROBE_EVERY		32		/* blocks */
#define PAUSE_MAX		255		/* nodes */

typedef enum TestRows
{
	ROWS_AUTO,
	ROWS_PLAIN,
	ROWS_MIXED					/* plain rows and short blocks, whether they pay or not */
} TestRows;

static int	test_rows;

struct ShelfWriter
{
	Relation	rel;
	CatalogIndexState index;
	MemoryContext context;
	bool		allowed;		/* the database is known to take blocks */
	void	   *work;
	Size		work_bytes;

	/* The waiting nodes. */
	int64		stream_id;
	int			n;
	Size		bytes;
	BlockInput	nodes[BLOCK_NODES];
	ItemPointerData rows[BLOCK_NODES];	/* invalid unless the node has a plain row already */

	/* What the previous attempts have shown. */
	Size		target;			/* this many bytes of nodes fill a block */
	bool		extended;		/* the waiting nodes were too few once */
	double		ratio;			/* of a compressed plain row */
	int			probe_in;		/* blocks until that is measured again */
	int			untried;		/* the next so many nodes become plain rows */
	int			pause;			/* the same after the next failure */
};

void
save_init(void)
{
	static const struct config_enum_entry kinds[] = {
		{"auto", ROWS_AUTO}, {"plain", ROWS_PLAIN}, {"mixed", ROWS_MIXED}, {NULL}
	};

	DefineCustomEnumVariable("stream.test_rows", "The kind of new segment rows, for tests.", NULL,
							 &test_rows, ROWS_AUTO, kinds, PGC_SUSET,
							 GUC_NOT_IN_SAMPLE | GUC_NO_SHOW_ALL, NULL, NULL, NULL);
}

ShelfWriter *
save_begin(void)
{
	ShelfWriter *w = palloc0(sizeof(ShelfWriter));

	w->rel = strm_table_open(TABLE_SHELF, RowExclusiveLock);
	w->index = CatalogOpenIndexes(w->rel);
	w->context = CurrentMemoryContext;
	w->target = FIRST_TARGET;
	return w;
}

/* Each row gets its own WAL record, because pgcopydb keeps only one change for each LSN. */
static void
insert_row(ShelfWriter *w, const BlockInput *first, const uint8 *data, Size size)
{
	Datum		values[Natts_shelf];
	bool		nulls[Natts_shelf] = {false};
	bytea	   *bytes = palloc(VARHDRSZ + size);
	HeapTuple	tuple;

	SET_VARSIZE(bytes, VARHDRSZ + size);
	memcpy(VARDATA(bytes), data, size);
	if (!is_block(data, size))
		compress_value(bytes);
	values[Anum_shelf_stream_id - 1] = Int64GetDatum(w->stream_id);
	values[Anum_shelf_id - 1] = PointerGetDatum(&first->master);
	values[Anum_shelf_before - 1] = Int64GetDatum((int64) first->before);
	values[Anum_shelf_bytes_before - 1] = Int64GetDatum((int64) first->bytes_before);
	values[Anum_shelf_crc - 1] = Int32GetDatum((int32) journal_crc(data, size));
	values[Anum_shelf_bytes - 1] = PointerGetDatum(bytes);
	tuple = heap_form_tuple(RelationGetDescr(w->rel), values, nulls);
	CatalogTupleInsertWithInfo(w->rel, tuple, w->index);
	heap_freetuple(tuple);
	pfree(bytes);
}

static Size
bytes_of(const ShelfWriter *w, int n)
{
	Size		bytes = 0;

	for (int i = 0; i < n; i++)
		bytes += node_bytes(w->nodes[i].lp);
	return bytes;
}

/* The first n nodes are written. */
static void
remove_nodes(ShelfWriter *w, int n)
{
	w->bytes -= bytes_of(w, n);
	for (int i = 0; i < n; i++)
		pfree(unconstify(uint8 *, w->nodes[i].lp));
	w->n -= n;
	memmove(w->nodes, w->nodes + n, w->n * sizeof(w->nodes[0]));
	memmove(w->rows, w->rows + n, w->n * sizeof(w->rows[0]));
	w->extended = false;
}

static void
write_plain(ShelfWriter *w, int n)
{
	for (int i = 0; i < n; i++)
		if (!ItemPointerIsValid(&w->rows[i]))
			insert_row(w, &w->nodes[i], w->nodes[i].lp, node_bytes(w->nodes[i].lp));
	remove_nodes(w, n);
}

static void
write_block(ShelfWriter *w, const BlockOutput *out)
{
	for (int i = 0; i < out->nnodes; i++)
		if (ItemPointerIsValid(&w->rows[i]))
			CatalogTupleDelete(w->rel, &w->rows[i]);
	insert_row(w, w->nodes, out->bytes, out->size);
	remove_nodes(w, out->nnodes);
	w->pause = 0;
}

/* A compaction never pauses, so that it finds nothing more to do the next time. */
static void
give_up(ShelfWriter *w, int n)
{
	if (!ItemPointerIsValid(&w->rows[0]) && test_rows == ROWS_AUTO)
	{
		w->untried = w->pause;
		w->pause = Min(2 * w->pause + 1, PAUSE_MAX);
	}
	w->target = FIRST_TARGET;
	w->probe_in = 0;
	write_plain(w, n);
}

static BlockOutput
encode(ShelfWriter *w, int n)
{
	Size		need = block_work_bytes(w->nodes, n);

	if (need > w->work_bytes)
	{
		if (w->work != NULL)
			pfree(w->work);
		w->work_bytes = need + need / 4;
		w->work = MemoryContextAlloc(w->context, w->work_bytes);
	}
	return block_encode(w->nodes, n, w->work);
}

/* The bytes of nodes that would fill a block, if they are like these. */
static Size
filling_bytes(const ShelfWriter *w, const BlockOutput *out)
{
	return Min(bytes_of(w, out->nnodes) * BLOCK_AIM / out->size, BLOCK_NODE_BYTES);
}

/* Encodes as many of the first n nodes as fit a page.  Returns no nodes if the first does not. */
static BlockOutput
encode_page(ShelfWriter *w, int n)
{
	BlockOutput out;

	while ((out = encode(w, n)).size > BLOCK_BYTES)
	{
		Size		fitting = filling_bytes(w, &out);

		if (out.nnodes == 1)
			return (BlockOutput) {0};
		n = out.nnodes - 1;
		while (n > 1 && bytes_of(w, n) > fitting)
			n--;
	}
	return out;
}

/*
 * Fields that repeat each other compress better in a plain row.  So unless the block has halved its
 * nodes, the first of them is compressed as a sample.
 */
static bool
is_worth_writing(ShelfWriter *w, const BlockOutput *out)
{
	const uint8 *lp = w->nodes[0].lp;
	Size		size = node_bytes(lp);

	if (out->size <= bytes_of(w, out->nnodes) / 2)
		return true;
	if (w->probe_in-- == 0)
	{
		w->probe_in = PROBE_EVERY;
		w->ratio = 1;
		if (size >= COMPRESS_FROM)
		{
			LzTable    *table = palloc0(sizeof(LzTable));
			uint8	   *packed = palloc(lz_bound(size) + LZ_SLACK);
			Size		packed_size = lz_pack(lp, size, packed, table);

			w->ratio = (double) Min(packed_size, size) / (double) size;
			pfree(packed);
			pfree(table);
		}
	}
	return (double) out->size <
		(double) bytes_of(w, out->nnodes) * w->ratio + (out->nnodes - 1) * ROW_BYTES;
}

/* A failure is a bug, which must not cost any data or stop checkpoints. */
static bool
is_verified(ShelfWriter *w, const BlockOutput *out)
{
	if (strm_test_point_is("wrong-blocks"))
		unconstify(uint8 *, out->bytes)[out->size - BLOCK_PADDING - 1] ^= 1;
	if (block_verify(out, w->nodes, w->work))
		return true;
	ereport(WARNING,
			(errcode(ERRCODE_DATA_EXCEPTION),
			 errmsg("could not store entries of stream number %lld as a block",
					(long long) w->stream_id),
			 errdetail("The block did not give back its entries, so they became plain rows."),
			 errhint("No data is lost.  Please report this as a bug.")));
	return false;
}

/* Writes some of the waiting nodes, or makes room for one of `coming` bytes; 0: none comes. */
static void
write_some(ShelfWriter *w, Size coming)
{
	int			n = w->n;
	BlockOutput out;

	if (test_rows == ROWS_MIXED)
	{
		uint32		choice = hash_bytes((uint8 *) &w->nodes[0].master, sizeof(StreamId)) % 6;

		n = Min(n, (int) choice);
	}
	if (n == 0 || w->untried > 0)
	{
		w->untried -= w->untried > 0;
		write_plain(w, 1);
		return;
	}
	w->allowed = w->allowed || saved_takes_blocks();
	if (!w->allowed || (out = encode_page(w, n)).nnodes == 0)
	{
		give_up(w, w->allowed ? 1 : n);
		return;
	}
	w->target = filling_bytes(w, &out);
	if (coming > 0 && !w->extended && out.nnodes == w->n && w->n < BLOCK_NODES &&
		out.size < BLOCK_SHORT && w->bytes + coming <= w->target)
		w->extended = true;
	else if ((test_rows == ROWS_MIXED || is_worth_writing(w, &out)) && is_verified(w, &out))
		write_block(w, &out);
	else
		give_up(w, out.nnodes);
}

void
save_flush(ShelfWriter *w)
{
	while (w->n > 0)
		write_some(w, 0);
}

void
save_offer(ShelfWriter *w, int64 stream_id, const SavedNode *node, ItemPointerData tid)
{
	Size		size = node_bytes(node->lp);
	BlockInput	input = {node->id, node->before, node->bytes_before, node->lp};
	bool		plain = size > NODE_MAX || w->untried > w->n || test_rows == ROWS_PLAIN;
	uint8	   *copy;

	if (plain || stream_id != w->stream_id)
		save_flush(w);
	w->stream_id = stream_id;
	if (plain)
	{
		w->untried -= w->untried > 0;
		if (!ItemPointerIsValid(&tid))
			insert_row(w, &input, node->lp, size);
		return;
	}
	while (w->n == BLOCK_NODES || (w->n > 0 && w->bytes + size > w->target))
		write_some(w, size);
	copy = MemoryContextAlloc(w->context, size + BLOCK_SLACK);
	memset(copy + size, 0, BLOCK_SLACK);
	input.lp = memcpy(copy, node->lp, size);
	NEXT_ELEMENT(w->rows, w->n, BLOCK_NODES) = tid;
	APPEND(w->nodes, w->n, BLOCK_NODES) = input;
	w->bytes += size;
}

void
save_node(ShelfWriter *w, int64 stream_id, const SavedNode *node)
{
	ItemPointerData none;

	ItemPointerSetInvalid(&none);
	save_offer(w, stream_id, node, none);
}

void
save_end(ShelfWriter *w)
{
	save_flush(w);
	if (w->work != NULL)
		pfree(w->work);
	CatalogCloseIndexes(w->index);
	table_close(w->rel, NoLock);
	pfree(w);
}
