/*
 * skip.c
 *	  Finding an entry in memory by its position, without visiting the nodes before it.
 *
 * Counting checkpointed entries takes logarithmic time, so this is a binary search over ids.
 */
#include "postgres.h"

#include "shelf/away.h"
#include "view/skip.h"

StreamId
skip_checkpointed(SharedStream *ss, StreamId from, StreamId below, uint64 *n)
{
	const Stream *s = &ss->stream;
	StreamId	lo = from;
	StreamId	hi = sid_cmp(below, s->shelf.saved) < 0 ? below : s->shelf.saved;
	uint64		skipped = 0;

	AssertLocked(ss);
	/* The last few entries are cheaper to walk. */
	while (*n - skipped > BATCH && sid_cmp(lo, hi) < 0)
	{
		StreamId	middle = away_middle(lo, hi);
		StreamId	master;
		const StreamNode *node = stream_node_at(&StrmArena, s, middle, false, &master);
		uint64		count = *n;

		if (node != NULL && sid_cmp(node->last, hi) < 0)
			count = stream_count(&StrmArena, s, from, node->last);
		if (count >= *n)
			hi = middle;
		else
		{
			skipped = count;
			lo = node->last;
			(void) sid_next(&lo);
		}
	}
	*n -= skipped;
	return lo;
}
