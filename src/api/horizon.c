/*
 * horizon.c
 *	  For a front end whose clients assume that no entry ever appears below one that they have seen.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "api/common.h"
#include "api/gates.h"
#include "api/horizon.h"
#include "standby/standby.h"
#include "xact/pend.h"

#define WAIT_MS			1000
#define OUTLASTED_MAX	16

/* The latest transactions that have outlasted a wait.  Otherwise each page would take a second. */
static TransactionId outlasted[OUTLASTED_MAX];
static uint32 outlasted_count;

/* Returns false, with only cursor_hi set, if no open transaction can be in the way. */
static bool
view_horizon(KeyArg key, Target *t, View *v)
{
	Db		   *db = strm_use("xrange()", false);

	if (standby_active(db))
		v->cursor_hi = STREAMID_MAX;
	else if (strm_open_read(db, key.name, key.len, PRIV_ANY, t) && view_take(t, v))
		return true;
	else
		v->cursor_hi = STREAMID_MIN;
	return false;
}

StreamId
api_horizon(KeyArg key)
{
	Target		t;
	View		v;

	(void) view_horizon(key, &t, &v);
	return v.cursor_hi;
}

/* Returns false if the time is up.  An invalid xid stands for one that has just ended. */
static bool
wait_briefly(TransactionId xid)
{
	TimestampTz until = TimestampTzPlusMilliseconds(GetCurrentStatementStartTimestamp(), WAIT_MS);
	bool		ended;

	if (!TransactionIdIsValid(xid))
		return GetCurrentTimestamp() < until;
	for (int i = 0; i < OUTLASTED_MAX; i++)
	{
		if (outlasted[i] == xid)
			return false;
	}
	if (LockTimeout > 0)
		until = Min(until, TimestampTzPlusMilliseconds(GetCurrentTimestamp(), LockTimeout - 1));
	ended = api_gates_wait(xid, until);
	if (!ended)
		outlasted[outlasted_count++ % OUTLASTED_MAX] = xid;
	api_gates_resume();
	return ended;
}

StreamId
api_await_horizon(const RangeArgs *range, bool only_own)
{
	StreamId	goal = range->hi;	/* never rises, so later writers cannot prolong the wait */
	bool		waits = true;
	Target		t;
	View		v;

	while (view_horizon(range->key, &t, &v) && waits)
	{
		TransactionId xid = InvalidTransactionId;
		StreamId	last = v.last_id;

		if (only_own && (t.pend == NULL || !pend_last_id(t.pend, &last)))
			break;
		if (sid_cmp(last, goal) < 0)
			goal = last;
		if (sid_cmp(goal, v.cursor_hi) <= 0 || sid_cmp(goal, range->lo) < 0 ||
			(!range->reverse && view_count(&t, range->lo, v.cursor_hi) >= (uint64) range->count))
			break;
		if (strm_lock(t.ss, t.id, LW_SHARED))
		{
			xid = strm_reserved_upto(t.ss, target_part(&t), goal);
			strm_unlock(t.ss);
		}
		waits = wait_briefly(xid);
		CHECK_FOR_INTERRUPTS();
		PopActiveSnapshot();
		PushActiveSnapshot(GetTransactionSnapshot());
	}
	return v.cursor_hi;
}

bool
api_committed_above(KeyArg key, StreamId id)
{
	Target		t;
	bool		above;

	if (!strm_open_read(strm_use("XGROUP", true), key.name, key.len, 0, &t) ||
		!strm_lock(t.ss, t.id, LW_SHARED))
		return false;
	above = sid_cmp(t.ss->stream.last_id, id) > 0;
	strm_unlock(t.ss);
	return above;
}

void
api_hold(KeyArg key, bool even_missing)
{
	strm_hold(strm_use("MULTI", true), key.name, key.len, even_missing);
}
