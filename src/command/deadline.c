/*
 * deadline.c
 *	  EXPIRE and PERSIST.
 *
 * Producers refresh a deadline with every append, so a change excludes nobody.  Its conditions
 * are tested at the call, for the result, and take effect again when it is applied.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "command/deadline.h"
#include "command/lock.h"

static uint64
seen_deadline(const Target *t)
{
	DeadlineChange own = {0};

	AssertLocked(t->ss);
	if (t->pend != NULL)
		own = pend_deadline(t->pend);
	return deadline_apply(&own, t->ss->stream.deadline);
}

bool
strm_set_deadline(Db *db, const char *name, uint32 len, uint64 at, int conditions)
{
	DeadlineChange change = deadline_change(at, conditions);
	Target		t;
	bool		allowed;

	do
	{
		CHECK_FOR_INTERRUPTS();
		if (!strm_open_write(db, name, len, PRIV_OWNER, &t))
			return false;
		pend_prepare_deadline(t.pend);
	} while (!strm_op_lock(&t, t.pend, GetActiveSnapshot()));
	allowed = deadline_allows(seen_deadline(&t), at, conditions);
	if (!allowed)
		pend_let_go(t.pend);
	strm_unlock(t.ss);
	if (allowed)
		pend_add_deadline(t.pend, &change);
	return allowed;
}

bool
strm_get_deadline(const Target *t, uint64 *deadline)
{
	if (!strm_lock(t->ss, t->id, LW_SHARED))
		return false;
	*deadline = seen_deadline(t);
	strm_unlock(t->ss);
	return true;
}
