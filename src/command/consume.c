/*
 * consume.c
 *	  A group read whose entries are acknowledged at commit.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "command/groups.h"
#include "command/lock.h"
#include "store/revive.h"
#include "xact/auto_ack.h"
#include "xact/receipt.h"

/*
 * Like xack, wait while another group redrives an entry that delete_acked could remove.
 * Once is enough: a redrive that starts later finds the entry in flight and waits for us.
 */
static void
wait_for_redrives(const Pend *p, const GivenList *list, int at)
{
	while (at < list->n && strm_lock(p->ss, p->id, LW_SHARED))
	{
		TransactionId xid = InvalidTransactionId;

		for (int end = Min(list->n, at + BATCH); at < end; at++)
		{
			xid = strm_reviver(p->ss, list->item[at].id, p->part);
			if (TransactionIdIsValid(xid))
				break;
		}
		strm_unlock(p->ss);
		if (TransactionIdIsValid(xid))
		{
			strm_wait_holder(xid);

			/* Its entries remain in flight until its change set has been applied. */
			LWLockAcquire(&p->ss->lock, LW_EXCLUSIVE);
			strm_merge(p->ss);
			strm_unlock(p->ss);
		}
		CHECK_FOR_INTERRUPTS();
	}
}

void
strm_group_consume(GroupTarget *gt, const ReadSpec *spec, GivenList *out)
{
	int64		stream_id = gt->t.id;
	int			first_op = gt->t.pend != NULL ? gt->t.pend->ngops : 0;
	int			first_entry = out->n;

	receipt_begin_read();
	strm_group_read(gt, spec, out);

	/* The read looks the name up again, and may have found a new stream. */
	if (gt->t.id != stream_id)
		first_op = 0;
	receipt_end_read(out->n > first_entry ? gt->t.pend : NULL, first_op);
	if (out->n == first_entry || spec->noack)
		return;
	auto_ack_mark_read(gt->t.pend, first_op);

	/* The limits cannot change while we have a part in the stream. */
	if ((gt->t.ss->stream.limits.flags & LIMITS_DELETE_ACKED) != 0)
		wait_for_redrives(gt->t.pend, out, first_entry);
}
