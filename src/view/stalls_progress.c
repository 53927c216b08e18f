/*
 * stalls_progress.c
 *	  The reasons of stream.stalled that follow from when a group last moved.
 *
 * The group keeps these times itself, so the cost does not depend on its number of consumers.
 */
#include "postgres.h"

#include "view/stalls_progress.h"

/* A group is failing after this many failed attempts without a success in between. */
#define FAILING_ATTEMPTS	5

/* If its jobs die instead of being retried, it is reported for this long after the last. */
#define FAILING_RECENT_MS	300000

static uint64
elapsed(uint64 since, uint64 now)
{
	return now - Min(since, now);
}

static bool
has_readers(const GroupShare *share)
{
	return share != NULL && (share->nwaiters > 0 || share->nflight > 0);
}

/* A consumer that holds a job may be working on it until the visibility timeout. */
void
check_no_consumer(const Movement *m, Stall *stall)
{
	const StreamGroup *g = m->group;
	uint64		patience = Max(g->pending.n > g->pending.released ? g->retry : 0, QUIET_MS);

	if (has_readers(m->share) || (g->last_read != 0 && elapsed(g->last_read, m->now) < patience))
		return;
	if (g->consumers.nkeys == 0)
		strlcpy(stall->detail, "The group has no consumers.", STALL_DETAIL_SIZE);
	else
		snprintf(stall->detail, STALL_DETAIL_SIZE,
				 "No consumer has read for " UINT64_FORMAT " seconds.",
				 elapsed(g->last_read, m->now) / 1000);
}

/* Of the open transactions that hold jobs of the group, the one that began to use it first. */
static const Part *
first_holder(const GroupShare *share)
{
	const Part *first = NULL;

	for (EngHandle h = share != NULL && share->nflight > 0 ? share->uses : 0; h != 0;)
	{
		const GroupUse *use = STRM_PTR(GroupUse, h);

		if (use->works && STRM_PTR(Part, use->part)->nflight > 0)
			first = STRM_PTR(Part, use->part);
		h = use->next_of_share;
	}
	return first;
}

/* Without a visibility timeout, the job of a dead consumer stays active while the others move. */
static void
check_abandoned(const Movement *m, Stall *stall)
{
	PendingFilter quiet = {.owned = true, .owned_upto = m->now - QUIET_MS};
	PendingWalk w;
	PendingRecord r;

	if (m->group->retry != 0)
		return;
	pending_walk(&w, &StrmArena, &m->group->pending, &quiet, STREAMID_MIN);
	if (pending_walk_next(&w, &r))
		snprintf(stall->detail, STALL_DETAIL_SIZE,
				 "Job " UINT64_FORMAT "-" UINT64_FORMAT " has had no heartbeat for " UINT64_FORMAT
				 " seconds. Without the option retry, a dead consumer keeps its jobs.",
				 (uint64) r.id.ms, (uint64) r.id.seq, elapsed(r.time, m->now) / 1000);
}

/* Heartbeats count as reads but not as movement, so a handler that hangs is found. */
void
check_busy(const Movement *m, Stall *stall)
{
	const Part *holder = first_holder(m->share);
	uint64		still = elapsed(m->group->last_received, m->now);
	uint64		silent = elapsed(m->group->last_read, m->now);
	char		cause[64] = "";

	if (m->share != NULL)
		still = Min(still, elapsed(m->share->progress.last_finished, strm_server_ms()));
	if (m->counts->n[JOB_ACTIVE] == 0)
		return;
	if (m->group->last_received == 0 || still < QUIET_MS)
	{
		check_abandoned(m, stall);
		return;
	}
	if (holder != NULL)
	{
		snprintf(cause, sizeof(cause), " Transaction %u is still open.", holder->xid);
		stall->pid = holder->prepared != 0 ? 0 : holder->pid;
	}
	else if (silent >= QUIET_MS && !has_readers(m->share))
		strlcpy(cause, " No consumer has been seen for a minute.", sizeof(cause));
	snprintf(stall->detail, STALL_DETAIL_SIZE,
			 "No job has started or finished for " UINT64_FORMAT " seconds. Active jobs: "
			 INT64_FORMAT ".%s", still / 1000, m->counts->n[JOB_ACTIVE], cause);
}

void
check_failing(const Movement *m, Stall *stall)
{
	const Progress *p = m->share != NULL ? &m->share->progress : NULL;

	if (p != NULL && p->failed_in_a_row >= FAILING_ATTEMPTS &&
		(m->counts->n[JOB_RETRYING] > 0 ||
		 elapsed(p->last_failed, strm_server_ms()) < FAILING_RECENT_MS))
		snprintf(stall->detail, STALL_DETAIL_SIZE,
				 "The last " UINT64_FORMAT " attempts have all failed.", p->failed_in_a_row);
}
