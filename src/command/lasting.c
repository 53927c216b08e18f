/*
 * lasting.c
 *	  Opening a stream for a write that goes to a table, as a delayed entry does.
 *
 * Such a write registers no Part, so it does not pass strm_op_lock, and nobody waits for it.  A
 * later drop removes the entry with the stream, as it would after the write's commit.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "command/lasting.h"
#include "store/deadline.h"
#include "store/patience.h"

/*
 * Will the stream keep its name?  If not, *xid is the transaction that decides.  Without one, the
 * stream has gone or expired since it was opened, and strm_open_read will not find it again.
 */
static bool
keeps_name(const Target *t, TransactionId *xid)
{
	EngHandle	own = target_part(t);

	AssertLocked(t->ss);
	if (t->ss->state == SS_DROPPED || !(t->ours || strm_bears_name(t->ss, t->name, t->len)))
		return false;
	if (strm_deadline_passed(t->ss) && (own == 0 || !STRM_PTR(Part, own)->keeps_alive))
	{
		*xid = strm_kept_alive_by(t->ss);
		return false;
	}
	*xid = strm_part_other(t->ss, own, PART_LEAVING);
	return !TransactionIdIsValid(*xid);
}

bool
strm_open_lasting(Db *db, const char *name, uint32 len, uint32 need, Target *t)
{
	while (strm_open_read(db, name, len, need, t))
	{
		TransactionId xid = InvalidTransactionId;

		if (strm_lock(t->ss, t->id, LW_SHARED))
		{
			bool		lasts = keeps_name(t, &xid);

			strm_unlock(t->ss);
			if (lasts)
				return true;
		}
		if (TransactionIdIsValid(xid))
			strm_wait_for_open(xid);
		CHECK_FOR_INTERRUPTS();
	}
	return false;
}
