/*
 * backlog_history.c
 *	  The backlog of each group at the end of each minute, for stream.backlog.
 */
#include "postgres.h"

#include "store/backlog_history.h"

static uint64
count_snoozed(const Pending *pending, uint64 at)
{
	Snoozes		snoozes = pending_snoozes(&StrmArena, pending, at);

	return snoozes.untried + snoozes.failed;
}

/* Waiting, active and retrying jobs, given the number of snoozed ones; -1: not known. */
static int64
count_jobs(const SharedStream *ss, const StreamGroup *group, uint64 snoozed)
{
	const Pending *pending = &group->pending;

	if (group->uncounted)
		return -1;
	return (int64) (group_lag(&ss->stream, group) + pending->n - pending->parked - snoozed -
					group_pending_in_lag(&StrmArena, &ss->stream, group) +
					group_parked_in_lag(&StrmArena, group));
}

/* Count the snoozes that end in each of the n minutes after the time `from`. */
static void
count_snooze_ends(const Pending *pending, uint64 from, int n, uint64 *ends)
{
	PendingFilter filter = {.released = true, .released_upto = from + (uint64) n * MINUTE_MS};
	PendingWalk walk;
	PendingRecord r;

	pending_walk(&walk, &StrmArena, pending, &filter, STREAMID_MIN);
	while (pending_walk_next(&walk, &r))
		if (r.time > from && (r.snoozed || pending_is_untried(&r)))
			ends[(r.time - from - 1) / MINUTE_MS]++;
}

/* There is no history before the first commit, or if the clock was set back behind the last one. */
static bool
has_history(const SharedStream *ss, uint32 now)
{
	return ss->changed_minute != 0 && ss->changed_minute <= now;
}

/* Fill in a slot for each kept minute that has ended since the last commit; returns how many. */
static int
unrecorded_minutes(const SharedStream *ss, const StreamGroup *group, uint32 now, BacklogMinute *out)
{
	uint32		first = Max(ss->changed_minute, now - MINUTES_KEPT);
	int			n = (int) (now - first);
	uint64		ends[MINUTES_KEPT] = {0};
	uint64		first_end;
	uint64		snoozed;
	int64		jobs;

	StrmAssert(has_history(ss, now));
	if (n == 0)
		return 0;
	first_end = (uint64) (first + 1) * MINUTE_MS - 1 + strm_clock_ahead();
	snoozed = count_snoozed(&group->pending, first_end);
	if (snoozed > 0 && n > 1)
		count_snooze_ends(&group->pending, first_end, n - 1, ends);
	jobs = count_jobs(ss, group, snoozed);
	for (int i = 0; i < n; i++)
	{
		out[i] = (BacklogMinute) {first + i, jobs};
		if (jobs >= 0)
			jobs += (int64) ends[i];
	}
	return n;
}

/* Fill in a slot for each kept minute of the log, which ends before `end`; returns how many. */
static int
recorded_minutes(const MinuteLog *log, uint32 end, uint32 now, BacklogMinute *out)
{
	int			n = 0;

	for (int i = 0; i < log->n; i++)
	{
		const BacklogMinute *slots = STRM_PTR(BacklogMinute, log->slots);
		uint32		next = i + 1 < log->n ? slots[i + 1].minute : end;

		StrmAssert(slots[i].minute < next && next <= end);
		for (uint32 minute = Max(slots[i].minute, now - MINUTES_KEPT); minute < next; minute++)
			out[n++] = (BacklogMinute) {minute, slots[i].jobs};
	}
	return n;
}

int
backlog_history_read(SharedStream *ss, const StreamGroup *group, BacklogMinute *out)
{
	const GroupShare *share = strm_share(ss, group->name, group->name_len, false);
	uint32		now = (uint32) (strm_server_ms() / MINUTE_MS);
	uint64		snoozed = count_snoozed(&group->pending, strm_now_ms());
	int			n = 0;

	AssertLocked(ss);
	if (has_history(ss, now))
	{
		if (share != NULL)
			n = recorded_minutes(&share->progress.backlogs, ss->changed_minute, now, out);
		n += unrecorded_minutes(ss, group, now, out + n);
	}
	out[n] = (BacklogMinute) {now, count_jobs(ss, group, snoozed)};
	return n + 1;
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
append(MinuteLog *log, BacklogMinute slot, uint32 now)
{
	if (log->n > 0)
	{
		BacklogMinute *slots = STRM_PTR(BacklogMinute, log->slots);

		if (slots[log->n - 1].jobs == slot.jobs)
			return;
		/* The oldest slot must not look expired while it lasts into the hour that is kept. */
		if (log->n > 1 && slots[1].minute > now - MINUTES_KEPT)
			slots[0].minute = Max(slots[0].minute, now - MINUTES_KEPT);
	}
	minutes_append(log, &slot, sizeof(slot), now);
}

static void
record(const SharedStream *ss, const StreamGroup *group, MinuteLog *log, uint32 now)
{
	BacklogMinute minutes[MINUTES_KEPT];
	int			n = 0;

	if (has_history(ss, now))
		n = unrecorded_minutes(ss, group, now, minutes);
	else
		log->n = 0;
	for (int i = 0; i < n; i++)
		append(log, minutes[i], now);
}

void
backlog_history_record(SharedStream *ss)
{
	uint32		now = (uint32) (strm_server_ms() / MINUTE_MS);

	AssertLockedExclusive(ss);
	if (now == ss->changed_minute)
		return;
	for (const StreamGroup *g = group_after(&StrmArena, &ss->stream, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, &ss->stream, g->name, g->name_len))
	{
		GroupShare *share = share_for_history(ss, g);

		if (share != NULL)
			record(ss, g, &share->progress.backlogs, now);
	}
	ss->changed_minute = now;
}
