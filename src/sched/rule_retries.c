/*
 * rule_retries.c
 *	  The circuit breaker of a group with order_key, which holds back retries instead of new jobs.
 *
 * A failed job keeps the later ones of its key back, so an outage costs each key one attempt.
 * Holding back new jobs would stop the healthy keys too.  But the retries would use up their
 * attempts, and then the next job of each key would.  So while the breaker is open:
 *
 *	1. The other sources leave out the jobs that have come due after a backoff or delay.
 *	2. RETRIES_PER_INTERVAL of them start in each first backoff interval, by id, from after the one
 *	   that started last.  A first attempt that is also the last counts as one.
 *	3. They go only to reads that find nothing else.  Slow ones could otherwise take all the time of
 *	   the workers, and keep them from the healthy job whose success would close the breaker.
 *
 * A job that has timed out is not held back, since its timeout is a slow enough pace.
 */
#include "postgres.h"

#include "sched/sched_int.h"

void
check_retries(Collect *c, const PolicyOptions *options)
{
	c->holds_retries = c->keys != NULL && strm_retries_held(c->g, c->base, options);
	c->only_retries = c->keys != NULL && backlog_only_retries(c->g);
	c->retry_interval = options->backoff.ms[0];
	if (c->holds_retries && !c->exclusive)
		c->again = true;
	if (!c->holds_retries && c->registers)
		c->g->retries_until = 0;
}

static uint32
retries_left(const Collect *c)
{
	return c->now >= c->g->retries_until ? RETRIES_PER_INTERVAL : c->g->retries_left;
}

static bool
has_waited(const Job *job)
{
	const SeenRecord *r = job->record;

	return !is_takeover(job) && (job->flight.due != 0 ||
								 (r != NULL && r->time > PENDING_FIRST && !record_is_parked(r)));
}

Admission
retries_admit(Collect *c, const Job *job)
{
	if (has_waited(job))
		return c->samples ? ADMIT : SKIP_JOB;
	return c->tries == 1 && !is_takeover(job) && retries_left(c) == 0 ? END_BATCH : ADMIT;
}

void
note_retry(Collect *c, const Job *job)
{
	GroupShare *g = c->g;

	AssertLockedExclusive(c->ss);
	if (!has_waited(job) && (c->tries > 1 || is_takeover(job)))
		return;
	g->retries_left = (uint8) (retries_left(c) - 1);
	if (c->now >= g->retries_until)
		g->retries_until = c->now + c->retry_interval;
	if (g->retries_left == 0)
		g->soon_released = Min(g->soon_released, g->retries_until);
	if (c->samples)
		g->retried_last = job->id;
}

/* Advance *id to the next rolled-back job up to `end` whose backoff is over. */
static bool
next_rolled_back(const Collect *c, StreamId *id, StreamId end)
{
	Flight		f;

	while (sid_next(id) && strm_flight_next(c->g, *id, id) && sid_cmp(*id, end) <= 0)
		if (strm_flight_get(c->g, *id, &f) && f.due != 0 && f.due <= c->now && !f.rewound)
			return true;
	return false;
}

/* False: the batch ends.  This may move the walk past other records that must wait. */
static bool
offer_retry(Collect *c, SeenWalk *w, StreamId id)
{
	Flight		f;
	SeenRecord	r;

	if (overlay_undelivered(c->gp, c->base, id))
	{
		(void) strm_flight_get(c->g, id, &f);
		return f.due == 0 || f.rewound || offer_id(c, id, true);
	}
	return !seen_record(c->gt, c->gp, c->base, c->g, id, &r) || r.owned || r.time > c->now ||
		offer_and_skip(c, w, &r);
}

/* Offer the retries after *after and up to `end`.  False: it has stopped at *after. */
static bool
offer_retries(Collect *c, StreamId *after, StreamId end)
{
	bool		rollbacks = c->g->nfailed > strm_flight_waiting(c->g, c->now);
	bool		has_record = true;
	SeenRecord	r = {.id = *after};
	SeenWalk   *w = &c->call->free_walk;

	w->filter.fatal = false;
	w->filter.base = (PendingFilter) {.released = true, .released_upto = c->now};
	seen_walk_begin(w, *after);
	while (wants_more(c) && retries_left(c) > 0)
	{
		StreamId	id = *after;

		while (has_record && (sid_cmp(r.id, *after) <= 0 || r.time <= PENDING_FIRST))
			has_record = seen_walk_next(w, &r) && sid_cmp(r.id, end) <= 0;
		if (!rollbacks || !next_rolled_back(c, &id, has_record ? r.id : end))
		{
			if (!has_record)
				return true;
			id = r.id;
		}
		if (!offer_retry(c, w, id) || away_missing())
			return false;
		*after = id;
	}
	return false;
}

void
choose_held_retries(Collect *c)
{
	Call	   *call = c->call;

	if (chosen(c) > 0 || (call->given > 0 && call->sample_laps == 0))
		return;

	/* Runs without entries are recorded only beside others, which would have to follow them. */
	c->nruns = c->nempty = 0;
	if (call->sample_laps == 0)
	{
		call->sample_after = call->sample_end = c->g->retried_last;
		call->sample_laps = 1;
	}
	c->samples = true;
	while (call->sample_laps <= 2 &&
		   offer_retries(c, &call->sample_after,
						 call->sample_laps == 1 ? STREAMID_MAX : call->sample_end))
	{
		call->sample_laps++;
		call->sample_after = STREAMID_MIN;
	}
	c->samples = false;
	sort_batch(c);
	call->scattered = true;
}
