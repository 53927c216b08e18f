/*
 * parking.c
 *	  For a front end whose blocked readers wait without a backend.
 */
#include "postgres.h"

#include "access/xlog.h"

#include "api/common.h"
#include "api/parking.h"

int64
api_group_due_in(GroupRef group, int64 claim, uint64 since)
{
	GroupTarget gt;
	uint64		due;
	uint64		now;

	/* If the stream is gone, its doorbell has rung. */
	if (!find_group(strm_use("waiting for entries", false), group, PRIV_UPDATE, false, &gt) ||
		!strm_lock(gt.t.ss, gt.t.id, LW_EXCLUSIVE))
		return PG_INT64_MAX;
	due = strm_share_next_due(gt.t.ss, gt.name, gt.len, claim < 0 ? PG_UINT64_MAX : (uint64) claim,
							  since);
	strm_unlock(gt.t.ss);
	now = strm_now_ms();
	return due >= PG_INT64_MAX ? PG_INT64_MAX : (int64) (due - Min(due, now));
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
