/*
 * rule_batching.c
 *	  With which others a job may share a batch.
 *
 * A rollback does not say which job has caused it, so jobs that have failed together are retried in
 * ever smaller batches:
 *
 *	1. With fair_key, tenant by tenant.  The first attempts of a mixed batch are not counted and
 *	   get no backoff.  Their tenants are quarantined instead: they share no batch with another,
 *	   until a first attempt of theirs commits.  A job that has jumped the queue, as after xrun,
 *	   does not clear those that it passed.  The in-flight word has a mark for that
 *	   (store/flight.c).
 *	2. With half as many others after each failure, so that a conflict costs few transactions.
 *	3. Alone in the last attempt, so that no job dies for another's failure.
 *
 * Reads of 4, and 2 fails whenever it is read:
 *	  1 2 3 4		1 2		1		2		3 4 5 6
 */
#include "postgres.h"

#include "sched/sched_int.h"
#include "sched/suspects.h"

/* Most entries that count for halving: `count => 0` asks for all. */
#define ALONG_MAX	1000

/* --- tenant by tenant --- */

bool
any_quarantined(const Collect *c)
{
	return c->keys != NULL && c->keys->nquarantined > 0;
}

static bool
is_quarantined(const Key *tenant)
{
	return tenant != NULL && tenant->quarantined;
}

bool
serves_one_tenant(const Collect *c)
{
	return any_quarantined(c) && c->call->ntenants > 0 &&
		is_quarantined(key_find(c->keys, c->call->first_tenant));
}

bool
may_join_batch(const Collect *c, uint64 tenant)
{
	const Call *call = c->call;

	return !any_quarantined(c) || call->ntenants == 0 || tenant == call->first_tenant ||
		!(is_quarantined(key_find(c->keys, tenant)) || serves_one_tenant(c));
}

static void
mark_chosen(Collect *c, const Chosen *ch, uint32 n)
{
	for (; n > 0; n--, ch++)
	{
		bool		quarantined = any_quarantined(c) &&
			is_quarantined(tenant_holding(c->keys, ch->record.id));

		if (ch->before == 0 && !ch->was_ours && (quarantined || c->call->ntenants > 1))
			strm_flight_mark(c->g, ch->record.id, !quarantined);
	}
}

void
mark_first_attempts(Collect *c)
{
	Call	   *call = c->call;

	AssertLockedExclusive(c->ss);
	if (call->ntenants < 2 && !any_quarantined(c))
		return;
	mark_chosen(c, c->claims, c->nclaims);
	mark_chosen(c, c->fresh, c->nfresh);
	if (call->ntenants < 2)
		return;

	/* The batches before this one may have had a single tenant. */
	for (uint32 i = call->marked; i < call->given; i++)
		if (call->earlier[i].deliveries == 0)
			strm_flight_mark(c->g, call->earlier[i].id, true);
	call->marked = call->given + chosen(c);
}

/* --- halves, and alone --- */

bool
fail_together(const Collect *c)
{
	return c->spec->suspects != NULL && c->spec->suspects->together;
}

/* A worker runs such entries side by side however it reads them, and reports each one's outcome. */
static bool
fail_apart(const Collect *c)
{
	return c->spec->suspects != NULL && !c->spec->suspects->auto_ack && !fail_together(c);
}

/*
 * How often has the job failed, for the size of its batch?  Without backoff or max_deliveries,
 * releases do not count: a job that is released again and again would be delivered alone, first
 * and for ever.  They do count for a library's batch handler, which brings its own backoff.
 */
static uint64
failures(const Collect *c, const Job *job)
{
	bool		timed_out = is_takeover(job) && c->spec->claim < 0;

	return job->record != NULL && (c->isolates || timed_out || fail_together(c)) ? job->deliveries
		: job->flight.attempts;
}

Admission
batching_admit(Collect *c, const Job *job)
{
	int64		earlier = c->spec->given + c->call->given;
	int64		given = earlier + chosen(c);
	int64		most = 1;

	if (c->keys != NULL && !may_join_batch(c, tenant_of(job->keys)))
		return END_BATCH;
	if (job->deliveries + 1 < c->tries || fail_apart(c))
	{
		int			halvings = round_halvings(c, job);

		if (failures(c, job) == 0 && halvings == 0)
			return ADMIT;
		most = Min(c->spec->given + c->spec->count, ALONG_MAX) >> Min(failures(c, job), 10);
		most = Max(Min(most, ALONG_MAX >> halvings), 1);
	}
	c->call->most = Min(c->call->most, Max(given, most));
	c->want = (uint32) Min((int64) c->want, c->call->most - earlier);
	return given < most ? ADMIT : END_BATCH;
}

/* --- a job that times out alone --- */

/*
 * Timed-out entries go first, and a failing one ends up alone in its batch.  If its consumer takes
 * longer than the timeout to come back, and no max_deliveries parks it, it would be all that the
 * group ever delivers.  So the next read starts after it, and returns to it only if there is
 * nothing else.
 */
static bool
rotates(const Collect *c)
{
	return c->registers && c->spec->claim < 0 && c->idle != PG_UINT64_MAX &&
		c->tries == PG_UINT64_MAX;
}

void
skip_isolated(Collect *c)
{
	Call	   *call = c->call;

	if (call->rotated || !rotates(c))
		return;
	AssertLockedExclusive(c->ss);
	call->rotated = true;
	if (sid_is_zero(c->g->isolated))
		return;
	call->skips_idle = true;
	call->idle_from = call->isolated = c->g->isolated;
	call->idle_done = !sid_next(&call->idle_from);
	c->g->isolated = STREAMID_MIN;
}

void
note_isolated(Collect *c)
{
	if (rotates(c) && c->nidle == 1 && c->call->most == 1)
		c->g->isolated = c->claims[0].record.id;
}

void
return_to_isolated(Collect *c)
{
	Call	   *call = c->call;

	if (!call->skips_idle || call->given + chosen(c) > 0 || c->again || away_missing())
		return;
	call->skips_idle = call->idle_done = false;
	call->idle_from = STREAMID_MIN;
	call->skips = (Skips) {0};
	c->again = true;
}
