/*
 * repair.c
 *	  Running, cancelling and correcting any job that no consumer holds.
 *
 * An id is tried as a waiting or retrying job first, then as a delayed one, and last as a dead one,
 * because that means a search of the dead-letter queue.
 */
#include "postgres.h"

#include "utils/timestamp.h"

#include "api/common.h"
#include "api/delay.h"
#include "api/discard.h"
#include "api/jobs_delayed.h"
#include "api/produce.h"
#include "api/redrive.h"
#include "api/repair.h"
#include "command/repair.h"

typedef struct Repair
{
	GroupRef	group;
	GroupTarget gt;
	bool		all_groups;
	StreamId   *ids;			/* sorted: those that have not been dealt with */
	int			n;
	bool	   *done;
	int64		affected;
} Repair;

static Repair
repair_begin(const char *command, GroupRef group, IdsArg ids, uint32 need, bool all_groups)
{
	Repair		r = {group, .all_groups = all_groups, .ids = ids.ids, .n = ids.n};
	GroupPolicy policy;

	open_group(strm_use(command, true), group.key, group.name, need | PRIV_SELECT | PRIV_UPDATE,
			   true, &r.gt);
	(void) strm_group_policy(&r.gt, &policy);	/* raises 42704 */
	r.done = palloc0(ids.n * sizeof(bool));
	return r;
}

/* Count and remove the ids that a step has marked as done. */
static void
settle(Repair *r)
{
	int			left = 0;

	for (int i = 0; i < r->n; i++)
	{
		if (!r->done[i])
			r->ids[left++] = r->ids[i];
		r->done[i] = false;
	}
	r->affected += r->n - left;
	r->n = left;
}

static void
ignore_job(void *arg, const JobInfo *job)
{
}

/* Is it a delayed job of this stream?  Raises 55000 if other groups would be affected. */
static bool
is_delayed(const Repair *r, StreamId id)
{
	JobRange	only = {id, id};
	GroupView  *views;

	if (id.ms != 0 || delayed_jobs(&r->gt.t, &only, NULL, 1, ignore_job, NULL) == 0)
		return false;
	delayed_check_view();
	if (!r->all_groups && api_groups(r->group.key, &views) > 1)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("delayed job 0-" UINT64_FORMAT " belongs to all groups of stream \"%.*s\"",
						(uint64) id.seq, (int) r->group.key.len, r->group.key.name),
				 errdetail("It is not in the stream yet, so no group has it to itself."),
				 errhint("Pass all_groups => true to change it for all of them.")));
	return true;
}

static int64
repair_end(const Repair *r, int64 dead, const char *skipped)
{
	if (dead < r->n)
		ereport(NOTICE,
				(errmsg("some jobs of group \"%.*s\" were skipped", (int) r->gt.len, r->gt.name),
				 errdetail("%s", skipped),
				 errhint("Use stream.xjob() to see the state of a job.")));
	return r->affected + dead;
}

int64
api_run(GroupRef group, const StreamIds *ids, bool all_groups)
{
	Repair		r = repair_begin("xrun()", group, sorted_ids(ids), 0, all_groups);
	TimestampTz now = GetCurrentTimestamp();

	(void) strm_group_hasten(&r.gt, r.ids, r.n, r.done);
	settle(&r);
	for (int i = 0; i < r.n; i++)
		r.done[i] = is_delayed(&r, r.ids[i]) && api_delay_change(r.ids[i], &now, NULL);
	settle(&r);
	return repair_end(&r,
					  r.n > 0 ? redrive(&r.gt, (IdsArg) {r.ids, r.n}, COUNT_ALL, all_groups) : 0,
					  "They are active, finished or gone, or must keep their place by order_key.");
}

int64
api_cancel(GroupRef group, const StreamIds *ids, bool all_groups)
{
	Repair		r = repair_begin("xcancel()", group, sorted_ids(ids), 0, all_groups);

	(void) strm_group_cancel(&r.gt, r.ids, r.n, r.done);
	settle(&r);
	for (int i = 0; i < r.n; i++)
		r.done[i] = is_delayed(&r, r.ids[i]) && api_delay_cancel(r.ids[i]);
	settle(&r);
	return repair_end(&r, r.n > 0 ? discard_dead(&r.gt, r.ids, r.n) : 0,
					  "They are active, finished or gone.");
}

StreamId
api_replace(GroupRef group, StreamId id, const StreamFields *fields, bool all_groups)
{
	Repair		r = repair_begin("xreplace()", group, (IdsArg) {&id, 1}, PRIV_INSERT, all_groups);
	AddOptions	options = {.db = r.gt.t.db, .no_create = true};
	bool		cancelled = strm_group_cancel(&r.gt, &id, 1, NULL) > 0;
	StreamId	added;

	if (!cancelled && is_delayed(&r, id) && api_delay_change(id, NULL, fields))
		return id;
	if (!cancelled && discard_dead(&r.gt, &id, 1) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("job " UINT64_FORMAT "-" UINT64_FORMAT
						" of group \"%.*s\" cannot be replaced",
						(uint64) id.ms, (uint64) id.seq, (int) r.gt.len, r.gt.name),
				 errdetail("It is active, finished or gone."),
				 errhint("Use stream.xjob() to see the state of a job.")));
	if (api_add(group.key, fields, &options, &added) == ADD_NO_STREAM)
		strm_raise_missing(group.key.name, group.key.len);
	strm_group_note_moved(&r.gt, id, id, added);
	if (!all_groups)
		strm_group_keep_to(&r.gt, &added, 1);
	return added;
}
