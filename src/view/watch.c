/*
 * watch.c
 *	  A scan sees each concurrent removal entirely or not at all, or fails with 40001.
 */
#include "postgres.h"

#include "access/xact.h"

#include "view/unseen.h"
#include "view/watch.h"

/* Appends trim a stream in steps of about 1 % or a node, and a scan must outlast two of them. */
#define TOLERATED(length)	((length) / 50 + 200)

void
watch_raise_removed(const Target *t)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to concurrent removal from stream \"%.*s\"",
					(int) t->len, t->name),
			 errdetail("Another transaction has trimmed or deleted entries in the range."),
			 errhint("Retry the transaction.  If that keeps failing, use READ COMMITTED, or "
					 "replace frequent trims with a retention policy.")));
}

void
watch_raise_dropped(const Target *t)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to concurrent removal from stream \"%.*s\"",
					(int) t->len, t->name),
			 errdetail("The stream was dropped during the scan."),
			 errhint("Retry the transaction.")));
}

static void
raise_overtaken(const Target *t)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to concurrent removal from stream \"%.*s\"",
					(int) t->len, t->name),
			 errdetail("The stream was trimmed faster than the scan has read it."),
			 errhint("Retry the transaction.  If that keeps failing, leave out the oldest entries, "
					 "or read the range into a table before you process it.")));
}

/* Narrows *a to the ids that are also in b.  Returns false if there are none. */
static bool
intersect(IdRange *a, IdRange b)
{
	if (sid_cmp(b.lo, a->lo) > 0)
		a->lo = b.lo;
	if (sid_cmp(b.hi, a->hi) < 0)
		a->hi = b.hi;
	return sid_cmp(a->lo, a->hi) <= 0;
}

static void
enclose(IdRange *a, IdRange b)
{
	if (sid_cmp(b.lo, a->lo) < 0)
		a->lo = b.lo;
	if (sid_cmp(b.hi, a->hi) > 0)
		a->hi = b.hi;
}

static bool
contains(IdRange outer, IdRange inner)
{
	return sid_cmp(outer.lo, inner.lo) <= 0 && sid_cmp(inner.hi, outer.hi) <= 0;
}

/* Narrows *ids to a removal.  Returns false if the snapshot can have missed no entry there. */
static bool
may_miss(IdRange *ids, IdRange removed, const Unseen *unseen)
{
	const IdRange *newer;

	if (!intersect(ids, removed))
		return false;
	newer = unseen_range(unseen, ids->lo);
	return newer == NULL || !contains(*newer, *ids);
}

WatchMark
watch_mark(const Target *t)
{
	WatchMark	mark = {0};

	if (strm_lock(t->ss, t->id, LW_SHARED))
	{
		mark = (WatchMark) {t->ss->removals.totals, stream_length(&t->ss->stream)};
		strm_unlock(t->ss);
	}
	return mark;
}

void
watch_join(RemovalWatch *w, const WatchMark *start, IdRange (*taken) (const void *),
		   const void *arg)
{
	*w = (RemovalWatch) {
		.known = IsolationUsesXactSnapshot() ? 0 : start->totals.nexplicit, .has_read = true,
		.measures = true, .trimmed = start->totals.trimmed, .tolerated = TOLERATED(start->length),
		.taken = taken, .taken_arg = arg
	};
}

static bool
has_news(const RemovalWatch *w, const RemovalTotals *totals)
{
	return totals->nexplicit != w->known && (w->has_read || IsolationUsesXactSnapshot());
}

void
watch_look(const RemovalWatch *w, const SharedStream *ss, WatchedBatch *batch)
{
	AssertLocked(ss);
	batch->removals.totals = ss->removals.totals;
	batch->length = stream_length(&ss->stream);
	if (has_news(w, &ss->removals.totals))
		batch->removals = ss->removals;
}

/* Under READ COMMITTED: may the scan have returned a part of the removal, and miss the rest? */
static bool
may_tear(const RemovalWatch *w, const WatchedBatch *batch, const ExplicitRemoval *removal)
{
	IdRange		removed = {removal->lo, removal->hi};
	IdRange		read = w->taken != NULL ? w->taken(w->taken_arg) : w->read;

	if (removal->wide_number <= w->known)
		return false;

	/* No other process reads our piece. */
	return intersect(&read, removed) && !(w->taken != NULL && contains(batch->unread, removed));
}

static pg_noinline void
note_removals(RemovalWatch *w, Snapshot snap, const WatchedBatch *batch)
{
	uint64		n = Min(batch->removals.totals.nexplicit, REMOVALS_KEPT);

	for (uint64 i = 0; i < n && batch->removals.last[i].number > w->known; i++)
	{
		const ExplicitRemoval *removal = &batch->removals.last[i];
		IdRange		ids = {removal->lo, removal->hi};

		if (IsolationUsesXactSnapshot() ? removal_is_seen(removal, snap)
			: !may_tear(w, batch, removal))
			continue;
		if (w->nnoted < lengthof(w->noted))
			APPEND(w->noted, w->nnoted, lengthof(w->noted)) = ids;
		else
			enclose(&w->noted[w->nnoted - 1], ids);
	}
}

/*
 * Removed entries cannot be counted by their ids, so this uses an upper bound for what the scan has
 * lost.  Going forward, that is all that was trimmed since its start, less what it has read.  In
 * reverse, it is what was trimmed since the last batch, because earlier trims lay wholly ahead.
 */
static bool
is_overtaken(RemovalWatch *w, const WatchedBatch *batch)
{
	const RemovalTotals *now = &batch->removals.totals;
	uint64		trimmed = now->trimmed - w->trimmed;

	if (batch->reverse)
	{
		w->trimmed = now->trimmed;
		return trimmed > w->tolerated && sid_cmp(batch->ids.hi, now->trimmed_to) < 0;
	}
	return trimmed > batch->work - w->work + w->tolerated &&
		sid_cmp(batch->ids.lo, now->trimmed_to) < 0;
}

static pg_noinline bool
find_barrier(const RemovalWatch *w, const Unseen *unseen, const WatchedBatch *batch,
			 StreamId *barrier)
{
	IdRange		reached = {STREAMID_MAX, STREAMID_MIN};

	for (int i = 0; i < w->nnoted; i++)
	{
		IdRange		ids = batch->ids;

		if (may_miss(&ids, w->noted[i], unseen))
			enclose(&reached, ids);
	}
	*barrier = batch->reverse ? reached.hi : reached.lo;
	return sid_cmp(reached.lo, reached.hi) <= 0;
}

bool
watch_batch(RemovalWatch *w, const Target *t, Snapshot snap, const Unseen *unseen,
			const WatchedBatch *batch, StreamId *barrier)
{
	if (has_news(w, &batch->removals.totals))
		note_removals(w, snap, batch);
	w->known = batch->removals.totals.nexplicit;
	if (w->has_read)
		enclose(&w->read, batch->ids);
	else
		w->read = batch->ids;
	w->has_read = true;
	if (w->nnoted > 0 && find_barrier(w, unseen, batch, barrier))
		return true;
	if (!w->measures)
	{
		w->measures = true;
		w->trimmed = batch->removals.totals.trimmed;
		w->work = batch->work;
		w->tolerated = TOLERATED(batch->length);
	}
	else if (is_overtaken(w, batch))
		raise_overtaken(t);
	return false;
}

void
watch_range(Target *t, Snapshot snap, StreamId lo, StreamId hi)
{
	Unseen		unseen = {0};
	Removals	removals;

	if (!IsolationUsesXactSnapshot() || !unseen_look(t, &unseen, LW_SHARED, LOOK_ENTRIES, snap))
		return;
	removals = t->ss->removals;
	strm_unlock(t->ss);
	for (uint64 i = 0; i < Min(removals.totals.nexplicit, REMOVALS_KEPT); i++)
	{
		const ExplicitRemoval *removal = &removals.last[i];
		IdRange		ids = {lo, hi};

		if (may_miss(&ids, (IdRange) {removal->lo, removal->hi}, &unseen) &&
			!removal_is_seen(removal, snap))
			watch_raise_removed(t);
	}
	if (unseen.range != NULL)
		pfree(unseen.range);
}
