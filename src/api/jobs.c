/*
 * jobs.c
 *	  Consumer groups seen as job queues: counts and lists by state.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "utils/acl.h"

#include "api/inspect.h"
#include "api/jobs.h"
#include "api/letter.h"

typedef struct QueueList
{
	QueueEmit	emit;
	void	   *arg;
} QueueList;

typedef struct JobList
{
	GroupTarget gt;
	GroupPolicy policy;
	JobEmit		emit;			/* NULL: dead letters are only counted */
	void	   *arg;
} JobList;

static void
emit_queue(void *arg, GroupTarget *gt, const GroupView *unused, uint64 now)
{
	const QueueList *list = arg;
	QueueInfo	queue = {.group = {{gt->t.name, gt->t.len}, {gt->name, gt->len}}, .oldest = -1};
	GroupView	v;

	if (!strm_queue_view(gt, &v, &queue.counts))
		return;
	queue.stream_id = gt->t.stored_id;
	queue.waiting_known = v.lag != PG_UINT64_MAX;
	queue.paused = v.options.paused;
	now = strm_clock_shown(now);
	if (sid_cmp(queue.counts.oldest, STREAMID_MAX) != 0)
		queue.oldest = (int64) (now - Min(queue.counts.oldest.ms, now));
	list->emit(list->arg, &queue);
}

void
api_each_queue(const StreamNames *only, QueueEmit emit, void *arg)
{
	QueueList	list = {emit, arg};

	api_each_group("view stream.queues", only, emit_queue, &list);
}

/* The row of the view has already waited for commits, so its columns do not. */
static bool
open_for_view(GroupRef group, GroupTarget *gt, GroupView *v)
{
	Db		   *db = strm_use("a view of consumer groups", false);

	gt->name = group.name.name;
	gt->len = group.name.len;
	return strm_open_view(db, group.key.name, group.key.len, LOOK_AT_ONCE, &gt->t) &&
		(strm_allowed(GetUserId(), gt->t.rights, PRIV_SELECT) ||
		 has_privs_of_role(GetUserId(), ROLE_PG_MONITOR)) && strm_group_view(gt, v);
}

int64
api_consumer_ttl(GroupRef group)
{
	GroupTarget gt;
	GroupView	v;

	return open_for_view(group, &gt, &v) ? (int64) v.options.consumer_ttl : -1;
}

static void
emit_letter(const JobList *list, const NodeEntry *e, const Letter *letter)
{
	LetterHistory history = letter_history(e);
	JobInfo		job = {
		.state = JOB_DEAD, .id = letter->id, .fields = letter->fields,
		.deliveries = history.deliveries, .consumer = history.consumer, .error = history.reason
	};

	list->emit(list->arg, &job);
}

/* Other groups may share the dead-letter stream. */
static int64
list_letters(const JobList *list, Target *dead, int64 count)
{
	Reader	   *reader = reader_open(dead, STREAMID_MIN, STREAMID_MAX, false, 0);
	NodeEntry	e;
	int64		n = 0;

	while (n < count && reader_next(reader, &e))
	{
		Letter		letter;

		CHECK_FOR_INTERRUPTS();
		if (!letter_parse(&list->gt, &list->policy.options.origin, &e, &letter))
			continue;
		if (list->emit != NULL)
			emit_letter(list, &e, &letter);
		pfree(letter.fields);
		n++;
	}
	reader_close(reader);
	return n;
}

int64
api_dead_letter_count(GroupRef group, LetterCounts *counts)
{
	JobList		list = {0};
	GroupView	v;
	Target		dead = {0};

	if (!open_for_view(group, &list.gt, &v))
		return -1;
	if (v.dead_letter == NULL)
		return 0;
	if (!strm_open_view(list.gt.t.db, v.dead_letter, v.dead_letter_len, LOOK_AT_ONCE, &dead))
		return dead.corrupt ? -1 : 0;
	if (v.options.origin.token == 0)
		return letter_count(counts, &dead, group);
	/* The letters of a renamed stream are recognized by more than its name. */
	list.policy.options.origin = v.options.origin;
	return list_letters(&list, &dead, COUNT_ALL);
}

static TimestampTz
due_time(const PendingView *v, uint64 retry)
{
	uint64		due = v->owned && retry > 0 ? v->time + retry : v->due;

	return due != 0 ? timestamptz_from_ms(strm_clock_shown(Min(due, PENDING_TIME_MAX))) : 0;
}

static int64
list_entries(JobList *list, JobState state, int64 count)
{
	EntryFinder finder = {.t = &list->gt.t};
	FieldsBuf	buf = {0};
	JobScan		scan;
	PendingView v;
	int64		n = 0;

	job_scan_begin(&scan, &list->gt, state);
	while (n < count && job_scan_next(&scan, &v))
	{
		const NodeEntry *e = finder_get(&finder, v.id, STREAMID_MAX, 1);
		JobInfo		job = {
			.state = state, .id = v.id, .deliveries = (int64) v.deliveries,
			.consumer = {v.consumer, v.consumer_len}, .error = {v.reason, v.reason_len},
			.due = due_time(&v, list->policy.retry)
		};

		if (e == NULL && !scan.pending)
			continue;
		if (e != NULL)
			job.fields = (StreamFields *) DatumGetPointer(fields_buf_put(&buf, e));
		list->emit(list->arg, &job);
		n++;
	}
	finder_end(&finder);
	return n;
}

void
api_jobs(GroupRef group, uint32 states, OptInt count, JobEmit emit, void *arg)
{
	Db		   *db = strm_use("xjobs()", false);
	int64		limit = positive(count, "count", COUNT_ALL);
	JobList		list = {.emit = emit, .arg = arg};
	const GroupPolicy *policy = &list.policy;

	open_group(db, group.key, group.name, PRIV_SELECT, false, &list.gt);
	(void) strm_group_policy(&list.gt, &list.policy);
	for (JobState state = JOB_WAITING; state < JOB_FINISHED; state++)
	{
		int64		listed;
		Target		dead;

		if ((states & (1U << state)) == 0)
			continue;
		listed = list_entries(&list, state, limit);
		if (state != JOB_DEAD || policy->dead_letter_len == 0 ||
			!strm_open_read(db, policy->dead_letter, policy->dead_letter_len,
							states == 1U << JOB_DEAD ? PRIV_SELECT : 0, &dead))
			continue;
		if (strm_allowed(GetUserId(), dead.rights, PRIV_SELECT))
			(void) list_letters(&list, &dead, limit - listed);
		else
			ereport(NOTICE,
					(errmsg("dead letters are not listed: permission denied for stream \"%.*s\"",
							(int) dead.len, dead.name)));
	}
}
