/*
 * past_count.c
 *	  Counting the entries that a snapshot sees: those that the stream has, and the removed ones.
 */
#include "postgres.h"

#include "shelf/away.h"
#include "store/yield.h"
#include "view/lost.h"
#include "view/past.h"
#include "view/reader.h"
#include "view/rebuilt.h"
#include "xact/pend.h"

/*
 * Counts what the stream has now, and takes the mark in the same hold of the lock.  Returns false
 * if it was dropped, or the server has forgotten which appends the snapshot does not see.
 */
static bool
count_present(Target *t, Unseen *u, PastLook *look, IdRange ids, uint64 *n)
{
	bool		live;

	do
	{
		/* The whole stream is counted without a walk. */
		if (!sid_is_zero(ids.lo) || sid_cmp(ids.hi, STREAMID_MAX) != 0)
			strm_give_way(t->ss);
		if (!unseen_look(t, u, LW_SHARED, LOOK_SCAN, look->snap))
			return false;
		live = t->ss->state != SS_DROPPED;
		*n = live ? view_count_locked(t, u, ids.lo, ids.hi) : 0;
		look->mark = t->ss->undo;
		strm_unlock(t->ss);
	} while (away_fetch());
	return live;
}

/* The ids that the transaction has not trimmed. */
static IdRange
untrimmed(const Target *t, IdRange ids)
{
	if (t->pend != NULL && sid_cmp(ids.lo, t->pend->trim_to) < 0)
		ids.lo = t->pend->trim_to;
	return ids;
}

/* Only a reader knows which of a rebuilt stream's entries the transaction has deleted. */
static pg_noinline uint64
count_rebuilt(Target *t, Snapshot snap, IdRange ids)
{
	uint64		n = 0;
	OwnView		own;
	Reader	   *r;
	NodeEntry	e;

	if ((t->pend == NULL || t->pend->ndels == 0) && !lost_hides_any())
		return rebuilt_count(t, snap, untrimmed(t, ids)) +
			(t->pend != NULL ? pend_count(t->pend, ids.lo, ids.hi) : 0);
	own_view(t, &own);
	r = reader_open_scan(t, snap, &own, ids, false, 0, true);
	while (reader_next(r, &e))
		n++;
	reader_close(r);
	return n;
}

uint64
scan_count(Target *t, Snapshot snap, IdRange ids)
{
	Unseen		u = {.may_forget = true};
	PastLook	look = {t, snap, .unseen = &u, .newest = STREAMID_MAX};
	IdRange		merged = untrimmed(t, ids);
	uint64		n = 0;
	uint64		removed = 0;
	bool		known;

	if (ids_are_empty(merged))
		return 0;
	if (t->pend != NULL)
		pend_refresh(t->pend);
	known = !rebuild_is_forced() && count_present(t, &u, &look, ids, &n);
	if (known && unlikely(undo_concerns(&look.mark, snap, merged.lo)))
	{
		known = past_count(&look, merged, true, &removed);
		if (known && past_is_checked(&look))
			StrmAssert(n + removed == count_rebuilt(t, snap, ids));
	}
	if (u.range != NULL)
		pfree(u.range);
	if (known)
		return n + removed;
	(void) rebuilt_stream(t, snap);
	return count_rebuilt(t, snap, ids);
}

bool
stream_may_lack(const Target *t, Snapshot snap, StreamId lo)
{
	bool		may = true;

	if (target_look(t, LW_SHARED, LOOK_SCAN, snap))
	{
		may = t->ss->state == SS_DROPPED || undo_concerns(&t->ss->undo, snap, lo);
		strm_unlock(t->ss);
	}
	return may;
}

bool
stream_lacks(const Target *t, Snapshot snap, IdRange ids)
{
	Target		others = *t;
	Unseen		u = {.may_forget = true};
	PastLook	look = {&others, snap, .unseen = &u, .newest = STREAMID_MAX};
	uint64		present = 0;
	uint64		removed;
	bool		lacks;

	if (ids_are_empty(ids) || !stream_may_lack(t, snap, ids.lo))
		return false;
	others.pend = NULL;

	/* If the present is not known, any entry that the snapshot sees counts as lacking. */
	if (count_present(&others, &u, &look, ids, &present) && !rebuild_is_forced() &&
		past_count(&look, ids, false, &removed))
		lacks = removed > 0;
	else
		lacks = rebuilt_count(t, snap, ids) > present;
	if (u.range != NULL)
		pfree(u.range);
	return lacks;
}
