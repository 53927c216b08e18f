/*
 * past_cursor.c
 *	  Where a cursor read ends, however old its snapshot is.
 *
 * The ring of recent appends tells which entries the snapshot does not see.  If it has forgotten
 * that, they are those of the stream that a scan does not return.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "view/past.h"
#include "view/reader.h"
#include "xact/pend.h"

static StreamId
last_id_of(const Target *t)
{
	AssertLocked(t->ss);
	return t->pend != NULL ? pend_top(t->pend) : t->ss->stream.last_id;
}

/* Lowers ids.hi to before the first entry that only the stream has. */
static StreamId
end_before_unseen(Target *t, Snapshot snap, IdRange ids, int64 limit, uint32 lowered)
{
	Reader	   *all = reader_open_settled(t, snap, ids, lowered);
	OwnView		own;
	Reader	   *scan;
	NodeEntry	present;
	NodeEntry	seen = {STREAMID_MIN};

	own_view(t, &own);
	scan = reader_open_scan(t, snap, &own, ids, false, 0, true);
	while (reader_next(all, &present))
	{
		CHECK_FOR_INTERRUPTS();
		if (t->pend != NULL && pend_is_gone(t->pend, present.id))
			continue;
		while (sid_cmp(seen.id, present.id) < 0 && limit > 0 && reader_next(scan, &seen))
			limit--;
		if (sid_cmp(seen.id, present.id) != 0)
		{
			ids.hi = present.id;
			(void) sid_prev(&ids.hi);
			break;
		}
	}
	reader_close(scan);
	reader_close(all);
	return ids.hi;
}

/* Nothing can be skipped in a stream that was dropped. */
StreamId
scan_cursor_end(Target *t, Snapshot snap, StreamId after, int64 limit)
{
	Unseen		u = {.may_forget = true};
	bool		knows = unseen_look(t, &u, LW_SHARED, LOOK_ENTRIES, snap);
	StreamId	end = STREAMID_MAX;
	uint32		lowered = 0;
	bool		live = false;

	if (knows || strm_lock(t->ss, t->id, LW_SHARED))
	{
		live = t->ss->state != SS_DROPPED;
		if (live)
			end = view_cursor_hi(t, knows ? &u : &(Unseen) {0}, last_id_of(t));
		lowered = t->ss->lowered;
		strm_unlock(t->ss);
	}
	if (u.range != NULL)
		pfree(u.range);
	if (knows || !live || sid_cmp(after, end) >= 0)
		return end;
	(void) sid_next(&after);
	return end_before_unseen(t, snap, (IdRange) {after, end}, limit, lowered);
}
