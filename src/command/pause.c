/*
 * pause.c
 *	  Pausing, resuming and limiting a consumer group.
 *
 * A pause or a limit concerns only later reads, and a retry policy only later failures.  So each
 * counts as work with the group, and goes along with other transactions' jobs and such changes.
 * The last one to commit decides.
 */
#include "postgres.h"

#include "command/groups.h"
#include "command/lock.h"
#include "command/pause.h"

static void
record_pause(GroupTarget *gt, Gop *op)
{
	Unseen		unseen = {0};
	GroupPend  *gp;
	GroupShare *share;

	gp = group_prepare(gt, op->more_len, 0, 0);
	if (!group_lock_if(gt, gp, USE_PAUSE, &unseen, &share, NULL, NULL))
		strm_raise_no_group(gt);
	if (!overlay_exists(gt, gp))
	{
		group_unlock_unused(gt, gp, share);
		strm_raise_no_group(gt);
	}
	strm_unlock(gt->t.ss);
	gpend_add(gt->t.pend, gp, op, NULL, NULL, false);
	if (unseen.range != NULL)
		pfree(unseen.range);
}

void
strm_group_pause(GroupTarget *gt, bool paused)
{
	GroupPolicy policy;

	(void) strm_group_policy(gt, &policy);
	if (policy.options.paused != paused)
		record_pause(gt, &(Gop) {.kind = GOP_PAUSE, .flags = paused ? GOP_PAUSED : 0});
}

void
strm_group_pause_until(GroupTarget *gt, uint64 time)
{
	GroupPolicy policy;

	(void) strm_group_policy(gt, &policy);
	if (policy.options.paused_until != time)
		record_pause(gt, &(Gop) {.kind = GOP_PAUSE_UNTIL, .time = time});
}

/* If one differs, all are recorded: a rate must not end up with another transaction's period. */
void
strm_group_limit(GroupTarget *gt, const int64 *values)
{
	GroupPolicy policy;
	bool		differs = false;

	(void) strm_group_policy(gt, &policy);
	for (GroupLimit which = 0; which < GROUP_LIMITS; which++)
		if (values[which] >= 0 && (uint64) values[which] != policy_limit(&policy.options, which))
			differs = true;
	if (!differs)
		return;
	for (GroupLimit which = 0; which < GROUP_LIMITS; which++)
		if (values[which] >= 0)
			record_pause(gt, &(Gop) {.kind = GOP_LIMIT, .flags = which, .time = values[which]});
	if (!policy_holds_back(&policy.options))
		strm_group_release_ahead(gt, STREAMID_MIN);
}

void
strm_group_failures(GroupTarget *gt, const FailurePolicy *change)
{
	PolicyOptions given = {.backoff = change->backoff, .jitter = change->jitter};
	uint8		more[POLICY_MORE_MAX];
	GroupPolicy before;
	GroupPolicy after;

	(void) strm_group_policy(gt, &before);
	after = before;
	failures_apply(change, &after.max_deliveries, &after.options);
	if (policy_equal(&before, &after))
		return;
	record_pause(gt, &(Gop) {
		.kind = GOP_FAILURES, .flags = GOP_MORE | change->given,
		.max_deliveries = change->max_deliveries,
		.more = more, .more_len = policy_write(&given, more)
	});
}
