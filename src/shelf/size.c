/*
 * size.c
 *	  Where a stream must be trimmed to fit its maxbytes.
 *
 * Sizes are summed from the newest entry backwards, so a concurrent trim cannot make the result
 * too high.  A run of shelf rows without tombstones is measured by the bytes_before of its ends.
 * Rows with tombstones have to be read.  Stream.measure_at keeps that from happening on every
 * append.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "shelf/away.h"
#include "shelf/size.h"

/* A long scan is not repeated until the stream has grown in proportion to it. */
#define SHORT_SCAN_ROWS		8
#define SLACK_PER_ROW		256
#define SLACK_FRACTION		16	/* of maxbytes, at most */

typedef struct SizeScan
{
	SharedStream *ss;
	int64		id;
	uint32		lowered;		/* SharedStream.lowered at the start */
	bool		contiguous;		/* xsetid has left no holes in bytes_before */
	uint64		remaining;		/* of maxbytes */
	uint64		rows;			/* measured one by one */
} SizeScan;

typedef struct RowSize
{
	StreamId	from;
	StreamId	upto;
	uint64		offset;			/* bytes_before */
	uint64		bytes;			/* without removed entries; if 0, the offset is unknown */
	bool		oldest;			/* everything below it is trimmed */
	StreamId	intact_above;	/* nothing was removed between this id and the row */
} RowSize;

/* A copy of the row without its removed entries tells their size. */
static uint64
live_bytes(const Shelf *shelf, const uint8 *lp, StreamId master)
{
	uint8		copy[NODE_BYTES_MAX];
	size_t		bytes = node_bytes(lp);
	Mark		mark;

	if (bytes > sizeof(copy))
	{
		/* Such a row has one entry. */
		StreamId	id = node_last(lp, master);

		return sid_cmp(id, shelf->trimmed) < 0 ||
			shelf_mark_around(&StrmArena, shelf, id, &mark) ? 0 : bytes;
	}
	memcpy(copy, lp, bytes);
	shelf_drop_removed(&StrmArena, shelf, copy, master, STREAMID_MIN);
	if (node_live(copy) == 0)
		return 0;
	return node_dead(copy) > 0 ? node_compact_size(copy) : bytes;
}

static void
describe_row(SharedStream *ss, StreamId at, RowSize *row)
{
	const Shelf *shelf = &ss->stream.shelf;
	const uint8 *lp = away_row(ss, at, &row->from, &row->upto);
	StreamId	below = row->from;
	Mark		mark;

	row->bytes = lp != NULL ? live_bytes(shelf, lp, row->from) : 0;
	row->offset = lp != NULL ? away_row_offset(ss, at) : 0;
	row->oldest = sid_cmp(row->from, shelf->trimmed) <= 0;
	row->intact_above = shelf->trimmed;
	if (sid_prev(&below) && shelf_mark_upto(&StrmArena, shelf, below, &mark) &&
		sid_cmp(mark.last, shelf->trimmed) > 0)
		row->intact_above = mark.last;
}

/* False: the stream has changed so that the scan must be abandoned. */
static bool
read_row(const SizeScan *scan, StreamId at, RowSize *row)
{
	bool		valid;

	CHECK_FOR_INTERRUPTS();
	do
	{
		if (!strm_lock(scan->ss, scan->id, LW_SHARED))
			return false;
		valid = scan->ss->lowered == scan->lowered && shelf_is_away(&scan->ss->stream.shelf, at);
		if (valid)
			describe_row(scan->ss, at, row);
		strm_unlock(scan->ss);
	} while (away_fetch());
	return valid;
}

/* The last row from `low` up to the id `high` that starts at or below a byte offset. */
static StreamId
row_at_offset(const SizeScan *scan, RowSize low, StreamId high, uint64 offset)
{
	StreamId	next = low.upto;

	while (low.offset + low.bytes <= offset && sid_next(&next) && sid_cmp(next, high) <= 0)
	{
		RowSize		row;

		if (!read_row(scan, away_middle(next, high), &row) || row.bytes == 0)
			break;
		if (row.offset <= offset)
			low = row;
		else
		{
			high = row.from;
			(void) sid_prev(&high);
		}
		next = low.upto;
	}
	return low.from;
}

/* The first row of the run without tombstones that ends just below `row`, if there is one. */
static bool
find_run(const SizeScan *scan, const RowSize *row, RowSize *first)
{
	StreamId	start;

	if (!scan->contiguous || row->bytes == 0 || !read_row(scan, row->intact_above, first))
		return false;

	/* A cached row may end short of the next one; it is then read a second time. */
	do
	{
		start = first->upto;
		if (!sid_next(&start) || sid_cmp(start, row->from) >= 0 || !read_row(scan, start, first))
			return false;
	} while (sid_cmp(first->from, start) < 0);
	return first->bytes > 0;
}

/*
 * Sums segment rows backwards from `at`, and returns the first id of the row that reaches
 * scan->remaining bytes, or 0-0 if there is nothing to trim.  The caller must not hold the
 * stream's lock.  Leaves in scan->remaining how much the stream can grow before there is anything
 * to trim.
 */
static StreamId
bound_on_shelf(SizeScan *scan, StreamId at)
{
	StreamId	bound = STREAMID_MIN;
	RowSize		row;
	RowSize		first;

	while (read_row(scan, at, &row))
	{
		scan->rows++;
		if (row.oldest)
			return STREAMID_MIN;
		if (row.bytes >= scan->remaining)
		{
			bound = row.from;
			break;
		}
		scan->remaining -= row.bytes;
		at = row.from;
		if (find_run(scan, &row, &first))
		{
			if (row.offset - first.offset >= scan->remaining)
			{
				bound = row_at_offset(scan, first, row.from, row.offset - scan->remaining);
				break;
			}
			scan->remaining -= row.offset - first.offset;
			at = first.from;
		}
		(void) sid_prev(&at);
	}
	scan->remaining = 0;
	return bound;
}

/* For a stream whose nodes in memory alone reach the limit. */
static StreamId
bound_in_memory(const Stream *s, uint64 maxbytes)
{
	uint64		excess = s->bytes - maxbytes;
	StreamId	from = STREAMID_MIN;
	StreamId	master = STREAMID_MIN;
	const StreamNode *node;

	while ((node = stream_node_at(&StrmArena, s, from, false, &master)) != NULL &&
		   node_bytes(node->lp) <= excess)
	{
		excess -= node_bytes(node->lp);
		from = node->last;
		(void) sid_next(&from);
	}
	return sid_cmp(master, s->first_id) > 0 ? master : STREAMID_MIN;
}

StreamId
maxbytes_bound(SharedStream *ss, int64 id, uint64 maxbytes)
{
	Stream	   *s = &ss->stream;
	SizeScan	scan = {.ss = ss, .id = id};
	StreamId	bound = STREAMID_MIN;
	StreamId	away;
	uint64		grown;
	uint64		slack = 0;

	if (maxbytes == 0 || !strm_lock(ss, id, LW_SHARED))
		return bound;
	grown = s->grown;
	away = s->shelf.away;
	scan.lowered = ss->lowered;
	scan.contiguous = s->shelf.edition == 0 && !s->shelf.cut;
	if (stream_may_exceed(s, maxbytes))
	{
		if (s->bytes >= maxbytes)
			bound = bound_in_memory(s, maxbytes);
		else
			scan.remaining = maxbytes - s->bytes;
	}
	strm_unlock(ss);
	if (scan.remaining == 0)
		return bound;

	bound = bound_on_shelf(&scan, away);
	if (scan.rows > SHORT_SCAN_ROWS)
		slack = Min(scan.rows * SLACK_PER_ROW, maxbytes / SLACK_FRACTION);
	if (!strm_lock(ss, id, LW_EXCLUSIVE))
		return STREAMID_MIN;
	if (ss->lowered != scan.lowered)
		bound = STREAMID_MIN;
	else if (s->limits.maxbytes == maxbytes)
		s->measure_at = grown + Max(scan.remaining, slack);
	strm_unlock(ss);
	return bound;
}
