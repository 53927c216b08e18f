/*
 * find.c
 *	  Reading the checkpointed nodes around an id, and skipping those that a search does not want.
 *
 * Callers get single nodes, and cannot tell which of them came from a block.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "engine/thresholds.h"
#include "shelf/segment.h"

#define SAVED_AT_BYTES	(256 * 1024)	/* at once */

typedef struct Found
{
	const SavedLook *look;
	SavedPlace *places;
	int			n;
	uint32		entries;		/* from the id on */
	Size		bytes;
} Found;

/* The next read is likely to want a neighbouring node, and need not unpack the block again. */
static OpenBlock *last_block;

static void
begin_finding(SegmentScan *s, const SavedLook *look, StrategyNumber strategy, StreamId id)
{
	if (last_block == NULL)
		last_block = MemoryContextAllocZero(TopMemoryContext, sizeof(OpenBlock));
	segment_begin(s, look->stream_id, strategy, id,
				  strategy == BTLessEqualStrategyNumber ? BackwardScanDirection
				  : ForwardScanDirection, AccessShareLock);
	s->open = last_block;
}

static bool
wants_more(const Found *found)
{
	const SavedLook *look = found->look;

	return found->n == 0 ||
		((found->n < look->n || (!look->back && found->entries < look->entries)) &&
		 found->n < SAVED_PLACES && found->bytes < SAVED_AT_BYTES);
}

static SavedPlace *
add_place(Found *found, bool has_next, SavedNode next)
{
	SavedPlace *place = &APPEND(found->places, found->n, SAVED_PLACES);

	*place = (SavedPlace) {
		.has_next = has_next, .next_id = next.id, .next_before = before_entries(next.before)
	};
	return place;
}

static void
add_node(Found *found, SegmentScan *s, int k)
{
	SegmentRow *row = &s->row;
	SavedPlace *place = k + 1 < row->nnodes ? add_place(found, true, segment_node_key(row, k + 1))
		: add_place(found, row->has_next, row->next);
	NodeIter	it;

	place->has = true;
	place->row = segment_node_key(row, k);
	place->row.before = before_entries(place->row.before);
	if (row->lp == NULL || segment_plain_is_valid(s))
		place->row.lp = segment_take_node(row, k);
	place->damaged = place->row.lp == NULL;
	if (place->damaged)
		return;
	found->bytes += node_bytes(place->row.lp);
	if (found->look->back || found->entries >= found->look->entries)
		return;
	node_iter(&it, place->row.lp, place->row.id, false, false);
	found->entries += node_live(place->row.lp) - node_skip_below(&it, found->look->id);
}

/* Adds the nodes of the scan's row, beginning with the one that has the id if none was added. */
static void
add_row(Found *found, SegmentScan *s)
{
	int			step = found->look->back ? -1 : 1;
	int			k = found->n == 0 ? segment_node_at(&s->row, found->look->id)
		: step < 0 ? s->row.nnodes - 1 : 0;

	for (; k >= 0 && k < s->row.nnodes && wants_more(found); k += step)
		add_node(found, s, k);
}

/* The id lies below the row at which `ahead` stands.  Adds its row, and earlier ones. */
static void
add_behind(Found *found, SegmentScan *ahead)
{
	SegmentScan s;

	begin_finding(&s, found->look, BTLessEqualStrategyNumber, found->look->id);
	s.row.has_next = segment_peek(ahead, &s.row.next);
	while ((found->n == 0 || (found->look->back && wants_more(found))) && segment_next(&s) != NULL)
		add_row(found, &s);
	if (found->n == 0)
		(void) add_place(found, s.row.has_next, s.row.next);
	segment_end(&s);
}

int
saved_at(const SavedLook *look, SavedPlace *places)
{
	Found		found = {look, places};
	SegmentScan s;
	SavedNode	first;

	if (look->back)
		begin_finding(&s, look, BTGreaterStrategyNumber, look->id);
	else
		begin_finding(&s, look, BTGreaterEqualStrategyNumber, look->row);

	/* Mostly it is known where a plain row begins. */
	if (!segment_peek(&s, &first) || sid_cmp(first.id, look->id) > 0)
		add_behind(&found, &s);
	while (!look->back && wants_more(&found) && segment_next(&s) != NULL)
	{
		if (found.n == 0 && s.row.has_next && sid_cmp(s.row.next.id, look->id) <= 0)
			break;
		add_row(&found, &s);
	}
	segment_end(&s);
	if (found.n == 0)
	{
		/* It begins elsewhere. */
		SavedLook	exact = *look;

		exact.row = look->id;
		return saved_at(&exact, places);
	}
	return found.n;
}

/* --- searches --- */

/* The number of entries in a node that may be skipped, or 0 if it must be read. */
static uint32
unwanted_entries(SegmentRow *row, int k, const SavedSkip *skip, const bool *rejected)
{
	uint8	   *lp;
	uint32		entries = 0;

	if (row->block != NULL && rejected[k])
		return row->block->nodes[k].entries;
	lp = segment_take_node(row, k);
	if (lp == NULL)
		return 0;
	if (skip->unwanted(skip->arg, lp, segment_node_key(row, k).id))
		entries = node_live(lp);
	segment_free_node(lp);
	return entries;
}

typedef struct Skipping
{
	const SavedSkip *skip;
	bool		begun;			/* the node at the edge was met */
	SavedNode	edge;
	uint32		entries;		/* of the lower of two nodes */
	uint64		skipped;
} Skipping;

/*
 * Each step crosses the lower of two neighbouring nodes.  The difference of their counts proves
 * that no node is missing between them.  Returns whether to go on.
 */
static bool
skip_row(Skipping *at, SegmentRow *row)
{
	const SavedSkip *skip = at->skip;
	int			step = skip->back ? -1 : 1;
	int			k = !at->begun ? segment_node_at(row, at->edge.id)
		: skip->back ? row->nnodes - 1 : 0;
	bool		rejected[BLOCK_NODES] = {0};

	if (row->block != NULL)
		skip->reject(skip->arg, row->block, rejected);
	else if (skip->only_blocks)
		return false;
	for (; k >= 0 && k < row->nnodes; k += step, at->begun = true)
	{
		SavedNode	node = segment_node_key(row, k);

		if (!at->begun ? sid_cmp(node.id, at->edge.id) != 0
			: sid_cmp(node.id, skip->limit) * step >= 0)
			return false;
		if (skip->back && at->begun &&
			(at->entries = unwanted_entries(row, k, skip, rejected)) == 0)
			return false;
		if (at->begun && at->entries != (skip->back ? at->edge.before - node.before
										 : node.before - at->edge.before))
			return false;
		at->edge = node;
		at->skipped += at->entries;
		if (!skip->back && (at->entries = unwanted_entries(row, k, skip, rejected)) == 0)
			return false;
	}
	return true;
}

uint64
saved_skip(const SavedSkip *skip, StreamId *edge)
{
	Skipping	at = {skip, .edge.id = *edge};
	SegmentScan s;

	segment_begin_at(&s, skip->stream_id, *edge, skip->back, AccessShareLock);
	for (int n = 0; n < SKIP_ROWS_MAX && segment_next(&s) != NULL && skip_row(&at, &s.row);)
		n += s.row.nnodes;
	segment_end(&s);
	*edge = at.edge.id;
	return at.skipped;
}
