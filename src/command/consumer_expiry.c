/*
 * consumer_expiry.c
 *	  Delete the consumers that leave, or have been idle for their group's consumer_ttl.
 *
 * Unlike xgroup_delconsumer this does not lock out the group's other transactions, which would
 * stall a busy queue.  The deletion is conditional instead.  A delivery that is applied first
 * keeps its consumer, and one that is applied later creates it again.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "command/record_batch.h"
#include "engine/expiry.h"

/* Delete a consumer that has no pending entries; with if_expired, only after its consumer_ttl. */
static void
delete_if_empty(GroupTarget *gt, const char *name, uint32 len, bool if_expired)
{
	Gop			op = {
		.kind = GOP_DELCONSUMER, .flags = GOP_IF_EMPTY,
		.has_consumer = true, .consumer = name, .consumer_len = len
	};
	Batch		b;

	batch_begin(&b, gt, len, 0);
	if (batch_lock(&b))
	{
		const Consumer *c = NULL;

		if (b.base != NULL)
			c = group_consumer(&StrmArena, b.base, name, len);
		if (c != NULL && (!if_expired || consumer_expires_at(b.base, c, b.now) <= b.now))
		{
			strm_unlock(b.p->ss);
			gpend_add(b.p, b.gp, &op, NULL, NULL, false);
		}
		else
			batch_unlock(&b);
	}
	batch_free(&b);
}

void
strm_consumer_leave(GroupTarget *gt, const char *consumer, uint32 len)
{
	delete_if_empty(gt, consumer, len, false);
}

void
strm_consumers_expire(Target *t)
{
	uint64		now = strm_now_ms();
	GroupView  *groups;
	int			ngroups = strm_groups_view(t, &groups);

	for (const GroupView *g = groups; g < groups + ngroups; g++)
	{
		GroupTarget gt = {*t, g->name, g->len};
		ConsumerView *consumers = NULL;
		int			n = g->options.consumer_ttl != 0 ? strm_consumers_view(&gt, &consumers) : 0;

		for (int i = 0; i < n; i++)
		{
			CHECK_FOR_INTERRUPTS();
			if (consumers[i].pending == 0 && consumers[i].seen + g->options.consumer_ttl <= now)
				delete_if_empty(&gt, consumers[i].name, consumers[i].len, true);
		}
	}
}
