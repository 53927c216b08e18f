/*
 * parking.c
 *	  For a front end whose blocked readers wait without a backend.
 */
#include "postgres.h"

#include "access/xlog.h"

#include "api/common.h"
#include "api/parking.h"

/* A third of the time after which stream.stalled reports that a group has no consumer. */
#define RENEW_MS	20000

void
api_group_timers(GroupRef group, int64 claim, uint64 since, ReadTimers *timers)
{
	GroupTarget gt;
	const StreamGroup *g;
	uint64		due;

	/* If the stream is gone, its doorbell has rung. */
	if (!find_group(strm_use("waiting for entries", false), group, PRIV_UPDATE, false, &gt) ||
		!strm_lock(gt.t.ss, gt.t.id, LW_EXCLUSIVE))
		return;
	due = strm_share_next_due(gt.t.ss, gt.name, gt.len, claim < 0 ? PG_UINT64_MAX : (uint64) claim,
							  since);
	g = group_find(&StrmArena, &gt.t.ss->stream, gt.name, gt.len);
	timers->renew_in = Min(timers->renew_in, RENEW_MS);
	if (g != NULL && g->options.consumer_ttl != 0)
		timers->renew_in = Min(timers->renew_in, (int64) (g->options.consumer_ttl / 3));
	strm_unlock(gt.t.ss);
	if (due < PG_INT64_MAX)
	{
		uint64		now = strm_now_ms();

		timers->due_in = Min(timers->due_in, (int64) (due - Min(due, now)));
	}
}

bool
api_end_as_of(KeyArg key, uint64 time, StreamId *end)
{
	Target		t;
	StreamId	lowest;
	bool		complete;

	if (!strm_open_read(strm_use("waiting for entries", false), key.name, key.len, PRIV_SELECT,
						&t) || !strm_lock(t.ss, t.id, LW_SHARED))
		return true;
	complete = strm_recent_since(t.ss, time, &lowest);
	strm_unlock(t.ss);
	if (sid_cmp(lowest, *end) <= 0 && sid_prev(&lowest))
		*end = lowest;
	return complete && !RecoveryInProgress();
}
