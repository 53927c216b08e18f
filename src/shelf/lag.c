/*
 * lag.c
 *	  Counting the entries that a consumer group has yet to deliver, evicted ones included.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "shelf/lag.h"
#include "store/yield.h"

/* With at most this many gaps, a lag is counted after every trim. */
#define CHEAP_GAPS	16

/* A count may take this many times the steps of one pass.  A step that lacks rows is repeated. */
#define MAX_PASSES	8

uint64
merged_undelivered(SharedStream *ss, const StreamGroup *g, StreamId lo, StreamId hi)
{
	uint64		n = 0;
	StreamId	from;
	StreamId	to;

	while (sid_cmp(lo, hi) <= 0 && group_owes_next(&StrmArena, g, lo, &from, &to) &&
		   sid_cmp(from, hi) <= 0)
	{
		n += merged_count(ss, from, sid_cmp(to, hi) < 0 ? to : hi);
		lo = to;
		if (!sid_next(&lo))
			break;
	}
	return n;
}

static StreamGroup *
group_step(const SharedStream *ss, const StreamGroup *g)
{
	return group_after(&StrmArena, &ss->stream, g ? g->name : NULL, g ? g->name_len : 0);
}

/*
 * A count reads rows for many gaps, and each trim through a gap would call for another count.  But
 * such a trim only leaves the lag too high by the jobs that it removed.  So one count can serve a
 * series of trims, as long as all are purges or none is.
 */
static bool
needs_count(const StreamGroup *g, LagUse use)
{
	if (!g->misses || g->gaps.ranges.nkeys <= CHEAP_GAPS)
		return g->uncounted;
	return use == LAG_EXACT || use == (g->purged ? LAG_RETENTION : LAG_PURGE);
}

bool
away_lags_needed(SharedStream *ss, int64 id, LagUse use)
{
	const StreamGroup *g;

	if (!strm_lock(ss, id, LW_SHARED))
		return false;
	g = group_step(ss, NULL);
	while (g != NULL && !needs_count(g, use))
		g = group_step(ss, g);
	strm_unlock(ss);
	return g != NULL;
}

/*
 * Extend the exact part of the lag downwards.  Returns false if merged_count_lag should do the
 * rest: because it is small, or because other sessions keep discarding the exact part.  The lowest
 * gaps are always left, so that ordinary trims end below that part.
 */
static bool
count_step(SharedStream *ss, StreamGroup *g, uint64 *steps)
{
	StreamId	upto;
	uint64		n = group_exact_lag(&ss->stream, g, &upto);
	StreamId	from = upto;
	StreamId	lower;

	AssertLockedExclusive(ss);
	if (*steps >= g->gaps.ranges.nkeys / LAG_STEP * MAX_PASSES ||
		!idset_step_back(&StrmArena, &g->gaps, &from, LAG_STEP))
		return false;
	lower = from;
	if (!idset_step_back(&StrmArena, &g->gaps, &lower, LAG_STEP))
		return false;
	n += merged_undelivered(ss, g, from, upto);
	if (!away_missing())
		group_set_exact_lag(&ss->stream, g, from, n);
	++*steps;
	return true;
}

/* Release the lock, and read the rows that were missing.  Returns false if one is corrupt. */
static bool
end_step(SharedStream *ss, bool last)
{
	if (last || away_missing())
		strm_unlock(ss);
	else
	{
		strm_unlock_and_yield(ss);
		CHECK_FOR_INTERRUPTS();
	}
	return away_try_fetch(1) != AWAY_DAMAGED;
}

bool
away_lag_step(SharedStream *ss, StreamGroup *g, uint64 *steps)
{
	if (!g->uncounted || !count_step(ss, g, steps))
		return false;
	if (!end_step(ss, false))
		*steps = PG_UINT64_MAX;
	return true;
}

void
merged_count_lag(SharedStream *ss, StreamGroup *g)
{
	StreamId	upto;
	uint64		lag;

	AssertLockedExclusive(ss);
	if (!g->uncounted)
		return;
	lag = group_exact_lag(&ss->stream, g, &upto);
	lag += merged_undelivered(ss, g, STREAMID_MIN, upto);
	if (away_missing())
		return;
	group_set_lag(&ss->stream, g, lag);
	group_date_missed(g, g->trimmed_at != 0 ? g->trimmed_at : strm_server_ms());
}

static bool
is_miscounted(SharedStream *ss, const StreamGroup *g)
{
	StreamId	upto;
	uint64		exact = group_exact_lag(&ss->stream, g, &upto);
	StreamId	from = upto;

	if (sid_next(&from) && merged_undelivered(ss, g, from, STREAMID_MAX) != exact)
		return true;
	return !g->uncounted &&
		merged_undelivered(ss, g, STREAMID_MIN, upto) + exact != group_lag(&ss->stream, g);
}

const char *
merged_check_lags(SharedStream *ss)
{
	for (const StreamGroup *g = group_step(ss, NULL); g != NULL; g = group_step(ss, g))
		if (is_miscounted(ss, g) && !away_missing())
			return "a group's undelivered entries are miscounted";
	return NULL;
}

void
away_count_lags(SharedStream *ss, int64 id, LagUse use)
{
	char		name[GROUP_NAME_MAX];
	const char *after = NULL;
	uint32		len = 0;
	uint64		steps = 0;
	bool		more = away_lags_needed(ss, id, use);

	while (more && strm_lock(ss, id, LW_EXCLUSIVE))
	{
		StreamGroup *g = group_after(&StrmArena, &ss->stream, after, len);

		for (uint64 work = 0; g != NULL && work < LAG_STEP; g = group_step(ss, g))
		{
			if (needs_count(g, use))
			{
				if (count_step(ss, g, &steps))
					break;
				merged_count_lag(ss, g);
				if (away_missing())
					break;
				work += 1 + g->gaps.ranges.nkeys;
			}
			len = g->name_len;
			AssertRoom(0, len, sizeof(name));
			after = memcpy(name, g->name, len);
			steps = 0;
		}
		more = end_step(ss, g == NULL) && g != NULL;
	}
}
