/*
 * pause.c
 *	  Pausing and resuming a consumer group.
 *
 * A pause concerns only later reads.  So it counts as work with the group, and goes along with
 * other transactions' jobs and pauses.  The last one to commit decides.
 */
#include "postgres.h"

#include "command/lock.h"
#include "command/pause.h"

void
strm_group_pause(GroupTarget *gt, bool paused)
{
	Gop			op = {.kind = GOP_PAUSE, .flags = paused ? GOP_PAUSED : 0};
	Unseen		unseen = {0};
	GroupPolicy policy;
	GroupPend  *gp;
	GroupShare *share;

	(void) strm_group_policy(gt, &policy);
	if (policy.options.paused == paused)
		return;
	gp = group_prepare(gt, 0, 0, 0);
	if (!group_lock_if(gt, gp, USE_PAUSE, &unseen, &share, NULL, NULL))
		strm_raise_no_group(gt);
	if (!overlay_exists(gt, gp))
	{
		group_unlock_unused(gt, gp, share);
		strm_raise_no_group(gt);
	}
	strm_unlock(gt->t.ss);
	gpend_add(gt->t.pend, gp, &op, NULL, NULL, false);
	if (unseen.range != NULL)
		pfree(unseen.range);
}
