/*
 * progress.c
 *	  The rows of the views stream.progress, stream.throughput and stream.backlog.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/progress.h"
#include "view/progress.h"

#define RECENT_MINUTES	5

typedef struct ProgressList
{
	ProgressEmit emit;
	void	   *arg;
	uint32		recent;			/* the first minute that counts as that */
} ProgressList;

typedef struct MinuteList
{
	MinuteEmit	emit;
	void	   *arg;
	uint32		first;			/* earlier minutes are left out */
	Db		   *db;
} MinuteList;

static TimestampTz
time_or_never(uint64 ms)
{
	return ms != 0 ? timestamptz_from_ms(ms) : 0;
}

static void
emit_progress(void *arg, GroupTarget *gt, const GroupView *unused, uint64 now)
{
	const ProgressList *list = arg;
	ProgressView v;
	const Progress *p = &v.totals;
	ProgressInfo info = {.group = {{gt->t.name, gt->t.len}, {gt->name, gt->len}}};

	if (!strm_progress_view(gt, &v))
		return;
	info.work = (WorkCounts) {
		(int64) p->finished, (int64) p->failed, (int64) p->dead, p->latency_ms
	};
	info.failed_in_a_row = (int64) p->failed_in_a_row;
	for (int i = v.nminutes - 1; i >= 0 && v.minutes[i].minute >= list->recent; i--)
	{
		info.recent_finished += v.minutes[i].finished;
		info.recent_failed += v.minutes[i].failed;
	}
	info.last_read = time_or_never(v.last_read);
	info.last_received = time_or_never(v.last_received);
	info.last_finished = time_or_never(p->last_finished);
	info.last_failed = time_or_never(p->last_failed);
	info.last_missed = time_or_never(v.last_missed);
	list->emit(list->arg, &info);
}

void
api_each_progress(const StreamNames *only, ProgressEmit emit, void *arg)
{
	ProgressList list = {emit, arg, (uint32) (strm_server_ms() / MINUTE_MS) - RECENT_MINUTES};

	api_each_group("view stream.progress", only, emit_progress, &list);
}

/* Merge the minutes of a group with those of its stream. */
static void
emit_minutes(const MinuteList *list, Target *t, NameArg grp, const GroupMinute *work, int nwork)
{
	StreamMinute added[MINUTES_KEPT + 1];
	int			nadded = strm_added_minutes(t, added);

	for (int a = 0, w = 0; a < nadded || w < nwork;)
	{
		uint32		minute = Min(a < nadded ? added[a].minute : PG_UINT32_MAX,
								 w < nwork ? work[w].minute : PG_UINT32_MAX);
		MinuteInfo	info = {
			{{t->name, t->len}, grp}, timestamptz_from_ms((uint64) minute * MINUTE_MS)
		};

		if (a < nadded && added[a].minute == minute)
			info.added = added[a++].added;
		if (w < nwork && work[w].minute == minute)
		{
			const GroupMinute *m = &work[w++];

			info.work = (WorkCounts) {m->finished, m->failed, m->dead, m->latency_ms};
		}
		if (minute >= list->first)
			list->emit(list->arg, &info);
	}
}

static void
emit_group_minutes(void *arg, GroupTarget *gt, const GroupView *unused, uint64 now)
{
	ProgressView v;

	if (strm_progress_view(gt, &v))
		emit_minutes(arg, &gt->t, (NameArg) {gt->name, gt->len}, v.minutes, v.nminutes);
}

static void
emit_stream_minutes(void *arg, const StreamInfo *info)
{
	const MinuteList *list = arg;
	GroupMinute none = {0};
	Target		t;

	if (info->stream->groups.nkeys == 0 &&
		strm_open_view(list->db, info->key.name, info->key.len, LOOK_AT_ONCE, &t))
		emit_minutes(list, &t, (NameArg) {0}, &none, 0);
}

void
api_each_minute(const StreamNames *only, MinuteEmit emit, void *arg)
{
	static const char what[] = "view stream.throughput";
	MinuteList	list = {
		emit, arg, (uint32) (strm_server_ms() / MINUTE_MS) - MINUTES_KEPT, api_use_for_view(what)
	};

	api_each_group(what, only, emit_group_minutes, &list);
	(void) api_each_stream(only, emit_stream_minutes, &list);
}

typedef struct BacklogList
{
	BacklogEmit emit;
	void	   *arg;
} BacklogList;

static void
emit_backlogs(void *arg, GroupTarget *gt, const GroupView *unused, uint64 now)
{
	const BacklogList *list = arg;
	GroupRef	group = {{gt->t.name, gt->t.len}, {gt->name, gt->len}};
	BacklogMinute slots[MINUTES_KEPT + 1];
	int			n = strm_backlog_minutes(gt, slots);

	for (int i = 0; i < n; i++)
		list->emit(list->arg, group, timestamptz_from_ms((uint64) slots[i].minute * MINUTE_MS),
				   slots[i].jobs);
}

void
api_each_backlog(const StreamNames *only, BacklogEmit emit, void *arg)
{
	BacklogList list = {emit, arg};

	api_each_group("view stream.backlog", only, emit_backlogs, &list);
}
