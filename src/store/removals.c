/*
 * removals.c
 *	  What a stream remembers of its removals.
 */
#include "postgres.h"

#include "access/transam.h"
#include "storage/procarray.h"

#include "store/store.h"

static void
absorb(ExplicitRemoval *newer, const ExplicitRemoval *older)
{
	if (sid_cmp(older->lo, newer->lo) < 0)
		newer->lo = older->lo;
	if (sid_cmp(older->hi, newer->hi) > 0)
		newer->hi = older->hi;
	newer->wide_number = Max(newer->wide_number, older->wide_number);

	/* A snapshot that sees a transaction also sees those that had ended before it got its xid. */
	if (older->next_xid <= newer->xid)
		return;
	newer->xid = Max(newer->xid, older->xid);
	newer->min_xid = Min(newer->min_xid, older->min_xid);
}

/* Roughly how far a lies above b, or 0.  A millisecond counts as a million sequence numbers. */
static double
distance_above(StreamId a, StreamId b)
{
	if (sid_cmp(a, b) <= 0)
		return 0;
	return a.ms > b.ms ? (double) (a.ms - b.ms) * 1e6 : (double) (a.seq - b.seq);
}

/*
 * Returns which of REMOVALS_KEPT + 1 removals grows least by absorbing the one before it in time.
 * Always taking the oldest would charge every later scan with the range of a long past removal.
 */
static int
best_absorber(const ExplicitRemoval *all)
{
	int			best = 0;
	double		least = 0;

	for (int i = 0; i < REMOVALS_KEPT; i++)
	{
		double		growth = distance_above(all[i].lo, all[i + 1].lo) +
			distance_above(all[i + 1].hi, all[i].hi);

		if (i == 0 || growth <= least)
		{
			best = i;
			least = growth;
		}
	}
	return best;
}

void
removals_note_explicit(Removals *r, TransactionId xid, StreamId lo, StreamId hi)
{
	ExplicitRemoval all[REMOVALS_KEPT + 1];
	uint64		number = ++r->totals.nexplicit;
	uint64		full_xid = TransactionIdIsNormal(xid) ? strm_full_xid(xid) : 0;

	all[0] = (ExplicitRemoval) {
		lo, hi, full_xid, full_xid, U64FromFullTransactionId(SharedNextXid()), number,
		sid_cmp(lo, hi) < 0 ? number : 0
	};
	memcpy(&all[1], r->last, sizeof(r->last));
	if (number > REMOVALS_KEPT)
	{
		int			i = best_absorber(all);

		absorb(&all[i], &all[i + 1]);
		memmove(&all[i + 1], &all[i + 2], (REMOVALS_KEPT - 1 - i) * sizeof(ExplicitRemoval));
	}
	memcpy(r->last, all, sizeof(r->last));
}

void
removals_note_trim(Removals *r, StreamId bound, uint64 entries)
{
	r->totals.trimmed += entries;
	if (entries > 0 && sid_cmp(bound, r->totals.trimmed_to) > 0)
		r->totals.trimmed_to = bound;
}

/* Where consumers may have deleted the oldest entries, nothing is recorded. */
void
removals_note_rebuild(Removals *r, const Stream *old, const Stream *rebuilt)
{
	uint64		before = old->entries_added - stream_length(old);
	uint64		after = rebuilt->entries_added - stream_length(rebuilt);
	StreamId	bound = rebuilt->first_id;

	if (after <= before || (rebuilt->limits.flags & LIMITS_DELETE_ACKED) != 0 ||
		sid_cmp(old->max_deleted_id, rebuilt->max_deleted_id) != 0)
		return;
	if (stream_length(rebuilt) == 0)
	{
		bound = rebuilt->last_id;
		(void) sid_next(&bound);
	}
	removals_note_trim(r, bound, after - before);
}

/*
 * Of overlapping removals, only a range of xids is known.  But all of them have ended, so a
 * transaction that is still running is none of them, and does not make every retry fail.
 */
bool
removal_is_seen(const ExplicitRemoval *removal, Snapshot snap)
{
	if (removal->xid < strm_full_xid(snap->xmin) || removal->next_xid < strm_full_xid(snap->xmax))
		return true;
	if (!strm_xid_seen((TransactionId) removal->xid, snap))
		return false;
	for (uint32 i = 0; i < snap->xcnt; i++)
	{
		uint64		xid = strm_full_xid(snap->xip[i]);

		if (xid >= removal->min_xid && xid < removal->xid &&
			!TransactionIdIsInProgress(snap->xip[i]))
			return false;
	}
	return true;
}
