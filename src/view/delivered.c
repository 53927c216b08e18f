/*
 * delivered.c
 *	  The last delivered id that users see.
 *
 * In Redis, every entry up to that id is finished or pending, and programs trim by it.  Here a
 * group passes entries: for their keys, because another transaction holds them, or because they
 * are not committed yet.  So the reported id stays below the first such entry.
 */
#include "postgres.h"

#include "shelf/away.h"
#include "view/delivered.h"
#include "view/walk.h"

/* Not sid_prev, whose highest sequence number overflows clients that parse it as signed. */
static StreamId
id_below(StreamId id)
{
	if (id.seq > 0)
		id.seq--;
	else if (id.ms > 0)
		id.ms--;
	return id;
}

/* The next range from `from` on that was undelivered before this transaction's reads. */
static bool
next_owed(const GroupPend *gp, const StreamGroup *base, StreamId from, IdRange *range)
{
	bool		own = gp != NULL && gp->cursor_set;
	StreamId	cursor = own ? gp->set_to : overlay_merged_cursor(base, gp);

	if (!own && base != NULL && idset_next(&StrmArena, &base->gaps, from, &range->lo, &range->hi) &&
		sid_cmp(range->lo, cursor) <= 0)
		return true;
	if (!sid_next(&cursor))
		return false;
	*range = (IdRange) {sid_cmp(from, cursor) > 0 ? from : cursor, STREAMID_MAX};
	return true;
}

StreamId
delivered_upto(const GroupTarget *gt, const GroupPend *gp, StreamId *from)
{
	Pend	   *p = gt->t.pend;
	const StreamGroup *base = overlay_base(gt, gp);
	StreamId	last = overlay_last_delivered(base, gp);
	StreamId	horizon;
	bool		reserved = strm_horizon(gt->t.ss, p != NULL ? p->part : 0, &horizon);
	IdRange		owed;

	while (next_owed(gp, base, *from, &owed) && sid_cmp(owed.lo, last) <= 0)
	{
		StreamId	end = sid_cmp(owed.hi, last) < 0 ? owed.hi : last;
		StreamId	id;
		LiveWalk	w;

		*from = owed.lo;
		live_walk(&w, gt->t.ss, p, owed.lo);
		while (live_next(&w, &id) && sid_cmp(id, end) <= 0 && sid_cmp(id, horizon) <= 0)
		{
			*from = id;
			if (overlay_undelivered(gp, base, id))
				return id_below(id);
		}
		if (away_missing())
			return id_below(*from);
		if (reserved && sid_cmp(horizon, end) <= 0)
			return id_below(sid_cmp(horizon, owed.lo) > 0 ? horizon : owed.lo);
		if (!sid_next(&end))
			break;
		*from = end;
	}
	return last;
}
