/*
 * backlog_history.c
 *	  The backlog of each group at the end of each minute, for stream.backlog.
 */
#include "postgres.h"

#include "store/backlog_history.h"

static uint64
count_snoozed(const Pending *pending)
{
	Snoozes		snoozes = pending_snoozes(&StrmArena, pending, strm_now_ms());

	return snoozes.untried + snoozes.failed;
}

int64
backlog_jobs(const SharedStream *ss, const StreamGroup *group)
{
	const Pending *pending = &group->pending;

	if (group->uncounted)
		return -1;
	return (int64) (group_lag(&ss->stream, group) + pending->n - pending->parked -
					count_snoozed(pending));
}

/* A group that nobody has used since startup has no share, and gets one only from free memory. */
static GroupShare *
share_for_history(SharedStream *ss, const StreamGroup *group)
{
	GroupShare *share = strm_share(ss, group->name, group->name_len, false);
	ArenaStats	stats;

	if (share != NULL)
		return share;
	arena_stats(&StrmArena, &stats);
	return stats.pages_free > stats.pages_charged + stats.pages_reserve + stats.pages_spare + 1
		? strm_share(ss, group->name, group->name_len, true) : NULL;
}

static void
record(MinuteLog *log, BacklogMinute slot, uint32 now)
{
	if (now <= slot.minute)
		log->n = 0;				/* the clock was set back */
	else if (log->n == 0 || STRM_PTR(BacklogMinute, log->slots)[log->n - 1].jobs != slot.jobs)
		minutes_append(log, &slot, sizeof(slot), now);
}

void
backlog_history_record(SharedStream *ss)
{
	uint32		now = (uint32) (strm_server_ms() / MINUTE_MS);
	uint32		last = ss->changed_minute != 0 ? ss->changed_minute : now - 1;

	AssertLockedExclusive(ss);
	if (now == last)
		return;
	ss->changed_minute = now;
	for (const StreamGroup *g = group_after(&StrmArena, &ss->stream, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, &ss->stream, g->name, g->name_len))
	{
		GroupShare *share = share_for_history(ss, g);

		if (share != NULL)
			record(&share->progress.backlogs, (BacklogMinute) {last, backlog_jobs(ss, g)}, now);
	}
}
