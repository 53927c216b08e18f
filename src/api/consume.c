/*
 * consume.c
 *	  Reads of consumer groups.
 *
 * A read of `>` gives the consumer what the group has to deliver.  Entries
 * released or, with `claim` or the group's retry, pending for too long come
 * first, then new ones up to the horizon.  A read of an id gives again what
 * the consumer has pending after it.
 *
 * src/command decides which entries those are and notes that they are
 * delivered; only then their fields are read.
 */
#include "postgres.h"

#include "utils/inval.h"
#include "utils/timestamp.h"

#include "api/common.h"
#include "api/consume.h"

typedef struct GroupCall
{
	EntrySink  *sink;
	Db		   *db;
	NameArg		grp;
	ReadSpec	spec;			/* count: per stream */
	bool		auto_ack;
	GroupCursor *cursors;
	int			n;
	int64		maxcount;		/* of all */
	bool		buried;			/* something was put aside: it must not wait any more */
	uint64		due;			/* next_own_due at the last look */
	TimestampTz deadline;		/* of api_wait_group */
} GroupCall;

/* `>`, also for NULL (pos NULL), or an id. */
static void
set_position(GroupCursor *c, const StreamPos *pos)
{
	c->history = pos != NULL && pos->kind != POS_NEW;
	if (!c->history)
		return;
	if (pos->kind > POS_TIME || pos->exclusive)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("position \"%s\" has no meaning for a group", streampos_text(pos)),
				 errhint("Use '>' for what the group has to deliver, "
						 "or an id for what the consumer has pending after it.")));
	c->after = pos->id;
}

/* Rows of what was given; returns how many. */
static int64
put_given(GroupCall *call, GroupCursor *c, Target *t, const GivenList *list)
{
	GivenWalk	w;
	const Given *g;
	const NodeEntry *e;
	int64		n = 0;

	given_walk(&w, t, list);
	while (given_next(&w, &g, &e))
	{
		/* the history shows entries that are gone, so that they can be acknowledged */
		if (e == NULL && !c->history)
			continue;
		call->sink->put(call->sink, (int) (c - call->cursors), e, g);
		n++;
	}
	return n;
}

/* What would fail must do so before anything is delivered: what a rollback
 * gives back counts as delivered. */
static void
check_groups(GroupCall *call)
{
	for (int i = 0; i < call->n; i++)
	{
		GroupTarget gt;
		GroupPolicy policy;

		open_group(call->db, call->cursors[i].key, call->grp, PRIV_UPDATE, false, &gt);
		(void) strm_group_policy(&gt, &policy);
	}
}

/* One pass over all streams, without waiting for entries.  Returns the number
 * of rows. */
static int64
read_groups(GroupCall *call)
{
	int64		total = 0;
	int64		most = call->maxcount;

	for (int i = 0; i < call->n && total < most; i++)
	{
		GroupCursor *c = &call->cursors[i];
		ReadSpec	spec = call->spec;
		GivenList	list = {0};
		GroupTarget gt;

		spec.count = Min(spec.count, most - total);
		spec.given = total;
		open_group(call->db, c->key, call->grp, PRIV_UPDATE, c->history, &gt);
		if (c->history)
			strm_group_history(&gt, &spec, c->after, &list);
		else
		{
			if (call->auto_ack)
				strm_group_consume(&gt, &spec, &list);
			else
				strm_group_read(&gt, &spec, &list);
			most = Min(most, list.most);
		}
		total += put_given(call, c, &gt.t, &list);
		if (list.ndead > 0)
		{
			bury_dead(call->db, &gt, list.dead, list.ndead);
			call->buried = true;
		}
		if (list.item != NULL)
			pfree(list.item);
	}
	return total;
}

/* --- waiting --- */

/* Stand in line at all streams, or see that we still do; 42704 if one is gone,
 * or its group.  In line first, then a look with a newer snapshot, then sleep:
 * nothing is missed between. */
static void
stand_in_line(void *arg)
{
	GroupCall  *call = arg;
	bool		again = strm_waiting();
	int			place = 0;

	AcceptInvalidationMessages();	/* the extension may be gone */
	call->db = strm_use("waiting for entries", false);
	for (int i = 0; i < call->n; i++)
	{
		GroupTarget gt;
		const char *name;

		if (call->cursors[i].again)
			continue;
		open_group(call->db, call->cursors[i].key, call->grp, PRIV_UPDATE, false, &gt);
		name = gt.t.ours ? NULL : gt.t.name;
		if (again && !strm_wait_again(place++, gt.t.ss, gt.t.id, name, gt.t.len))
		{
			/* a name leads elsewhere now */
			strm_wait_leave();
			again = false;
			i = -1;
		}
		else if (!again &&
				 !strm_wait_enlist_group(gt.t.ss, gt.t.id, name, gt.t.len, gt.name, gt.len,
										 call->spec.claim < 0 ? PG_UINT64_MAX
										 : (uint64) call->spec.claim,
										 strm_group_changed(&gt)))
			i--;				/* dropped meanwhile: find it again */
	}
}

/* When a record that only this transaction knows of comes due. */
static uint64
next_own_due(GroupCall *call)
{
	uint64		first = PG_UINT64_MAX;

	for (int i = 0; i < call->n; i++)
	{
		GroupTarget gt;
		uint64		due = PG_UINT64_MAX;

		open_group(call->db, call->cursors[i].key, call->grp, PRIV_UPDATE, false, &gt);
		if (gt.t.pend != NULL && strm_group_ready(&gt, &call->spec, &due))
			due = 0;
		first = Min(first, due);
	}
	return first;
}

/* Sleep until there may be something; false: the time is over.  due: something
 * comes due then (ms); deadline 0: none. */
static bool
sleep_in_line(TimestampTz deadline, uint64 due)
{
	for (;;)
	{
		uint64		alarm = Min(strm_wait_alarm(), due);
		TimestampTz at = alarm == PG_UINT64_MAX ? PG_INT64_MAX
			: timestamptz_from_ms(strm_clock_shown(alarm));
		TimestampTz until = deadline != 0 ? Min(deadline, at) : at;

		/* our own looking may be what woke us: time goes by all the same */
		if (deadline != 0 && GetCurrentTimestamp() >= deadline)
			return false;
		if (alarm == 0)
			return true;
		if (!sleep_until(until == PG_INT64_MAX ? 0 : until, true))
			return until != deadline;
		if (strm_wait_woken() || GetCurrentTimestamp() >= at)
			return true;
	}
}

static bool
read_look(void *arg)
{
	GroupCall  *call = arg;

	if (read_groups(call) > 0)
		return true;
	call->due = next_own_due(call);
	return call->buried || !call->spec.waits;
}

static bool
read_sleep(void *arg)
{
	GroupCall  *call = arg;

	/* the time over, a last look, which makes the consumer */
	call->spec.waits = sleep_in_line(call->spec.until, call->due);
	return true;
}

void
api_read_group(const GroupReadRequest *request, const Blocking *blocking, EntrySink *sink)
{
	static const WaitSteps steps = {stand_in_line, read_look, read_sleep};
	GroupCall	call = {
		.db = strm_use(request->command, true),
		.sink = sink, .grp = request->grp, .cursors = request->cursors, .n = request->n,
		.auto_ack = request->auto_ack,
		.spec = {
			.consumer = request->consumer.name, .consumer_len = request->consumer.len,
			.count = request->count, .noack = request->noack, .claim = request->claim
		}
	};

	call.maxcount = positive(request->maxcount, "maxcount", COUNT_ALL);
	if (blocking != NULL)
		refuse_block(call.n);
	for (int i = 0; i < call.n; i++)
	{
		set_position(&call.cursors[i], call.cursors[i].pos);
		/* the history does not wait: only the consumer adds to it */
		if (call.cursors[i].history)
			blocking = NULL;
	}
	call.spec.waits = blocking != NULL && call.n > 0;
	call.spec.until = deadline_of(blocking);
	if (call.n > 1)
		check_groups(&call);
	if (read_groups(&call) == 0 && call.spec.waits && !call.buried)
	{
		for (int i = 0; i < call.n; i++)
			for (int k = 0; k < i && !call.cursors[i].again; k++)
				call.cursors[i].again = key_equal(call.cursors[i].key, call.cursors[k].key);
		(void) wait_loop(&steps, &call, blocking);
		strm_wait_leave();
	}
	else if (strm_waiting())
		strm_wait_leave();		/* xwaitgroup told us to come, and we have */
}

static bool
ready_look(void *arg)
{
	GroupCall  *call = arg;
	GroupTarget gt;

	open_group(call->db, call->cursors->key, call->grp, PRIV_UPDATE, false, &gt);
	return strm_group_ready(&gt, &call->spec, NULL);
}

static bool
ready_sleep(void *arg)
{
	return sleep_in_line(((GroupCall *) arg)->deadline, PG_UINT64_MAX);
}

bool
api_wait_group(GroupRef group, const Blocking *blocking)
{
	static const WaitSteps steps = {stand_in_line, ready_look, ready_sleep};
	GroupCursor c = {.key = group.key};
	GroupCall	call = {.cursors = &c, .n = 1, .grp = group.name, .spec = {.count = 1,
	.claim = -1}};
	bool		ready;

	if (strm_waiting())
		strm_wait_leave();		/* told before, and has not come for it */
	call.deadline = deadline_of(blocking);
	call.db = strm_use("xwaitgroup()", false);
	ready = ready_look(&call) || (blocking != NULL && wait_loop(&steps, &call, blocking));
	if (ready)
		strm_wait_promise();
	else
		strm_wait_leave();
	return ready;
}
