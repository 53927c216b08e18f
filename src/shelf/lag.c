/*
 * lag.c
 *	  Counting the entries that a consumer group has yet to deliver, evicted ones included.
 */
#include "postgres.h"

#include "shelf/lag.h"
#include "store/yield.h"

/* With at most this many gaps, a lag is counted after every trim. */
#define CHEAP_GAPS	16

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
 * A count reads rows for every gap, and each trim through a gap would call for another count.  But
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

void
merged_count_lag(SharedStream *ss, StreamGroup *g)
{
	uint64		lag;

	AssertLockedExclusive(ss);
	if (!g->uncounted)
		return;
	lag = merged_undelivered(ss, g, STREAMID_MIN, STREAMID_MAX);
	if (away_missing())
		return;
	group_set_lag(&ss->stream, g, lag);
	group_date_missed(g, g->trimmed_at != 0 ? g->trimmed_at : strm_server_ms());
}

const char *
merged_check_lags(SharedStream *ss)
{
	for (const StreamGroup *g = group_step(ss, NULL); g != NULL; g = group_step(ss, g))
		if (!g->uncounted &&
			merged_undelivered(ss, g, STREAMID_MIN, STREAMID_MAX) != group_lag(&ss->stream, g) &&
			!away_missing())
			return "a group's undelivered entries are miscounted";
	return NULL;
}

/* Returns false if the stream has gone. */
static bool
count_lags(SharedStream *ss, int64 id, LagUse use)
{
	char		name[GROUP_NAME_MAX];
	uint32		len = 0;

	for (const char *after = NULL; strm_lock(ss, id, LW_EXCLUSIVE); after = name)
	{
		StreamGroup *g = group_after(&StrmArena, &ss->stream, after, len);

		for (int counted = 0; g != NULL && counted < LAGS_AT_ONCE; g = group_step(ss, g))
		{
			if (!needs_count(g, use))
				continue;
			merged_count_lag(ss, g);
			counted++;
			len = g->name_len;
			AssertRoom(0, len, sizeof(name));
			memcpy(name, g->name, len);
		}
		if (g == NULL || away_missing())
		{
			strm_unlock(ss);
			return true;
		}
		strm_unlock_and_yield(ss);
	}
	return false;
}

void
away_count_lags(SharedStream *ss, int64 id, LagUse use)
{
	if (!away_lags_needed(ss, id, use))
		return;
	while (count_lags(ss, id, use) && away_try_fetch(1) == AWAY_FETCHED)
		continue;
}
