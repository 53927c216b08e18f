/*
 * allowance.c
 *	  How many deliveries a group's rate, max_active and paused_until allow.
 *
 * Slots are counted from the entries in flight and the pending records, not tracked, so no code
 * path can leak one.  Tokens are taken when entries are chosen, and a rollback returns none.
 *
 * The token bucket is transient.  The deliveries before a restart or failover are not all known,
 * so a group's bucket counts as empty at the moment when its database became writable.
 *
 * It goes by the monotonic clock.  The groups' clock jumps ahead with the server's, and by a
 * millisecond when it first meets a rounding, and each jump would yield tokens.
 */
#include "postgres.h"

#include "store/allowance.h"

/* The groups' clock can be this far ahead of the server's without strm_clock_ahead saying so. */
#define CLOCK_SLACK_MS	3

bool
strm_pause_lasts(const PolicyOptions *options)
{
	return options->paused_until != 0 && strm_server_ms() <= options->paused_until;
}

/* --- rate --- */

Bucket
strm_rate_bucket(const Limited *l)
{
	AssertLocked(l->ss);
	if (l->share != NULL && !l->share->bucket_lost)
		return l->share->bucket;
	return bucket_empty_at(STRM_PTR(Db, l->ss->db)->writable_since);
}

static uint64
rate_tokens(const Limited *l)
{
	Bucket		bucket = strm_rate_bucket(l);

	return bucket_tokens(&bucket, &l->options->rate, strm_monotonic_us());
}

void
strm_allowance_spend(const Limited *l, uint64 deliveries)
{
	if (l->options->rate.rate == 0 || deliveries == 0)
		return;
	StrmAssert(LWLockHeldByMeInMode((LWLock *) &l->ss->lock, LW_EXCLUSIVE));
	l->share->bucket = strm_rate_bucket(l);
	l->share->bucket_lost = false;
	bucket_take(&l->share->bucket, &l->options->rate, strm_monotonic_us(), deliveries);
}

uint64
strm_allowance_due(const Limited *l)
{
	uint64		due = 0;

	if (l->options->paused_until != 0)
		due = l->options->paused_until + 1 + strm_clock_ahead() + CLOCK_SLACK_MS;
	if (l->options->rate.rate != 0)
	{
		Bucket		bucket = strm_rate_bucket(l);
		uint64		ready = bucket_ready_at(&bucket, &l->options->rate);

		if (ready != 0)
			due = Max(due, strm_clock_at(ready));
	}
	return due;
}

/* --- max_active --- */

static uint64
count_held(const Limited *l)
{
	return l->group != NULL ? l->group->pending.n - l->group->pending.released : 0;
}

static uint64
count_in_flight(const Limited *l)
{
	return l->share != NULL ? l->share->nflight : 0;
}

static bool
is_held(const Limited *l, StreamId id)
{
	PendingRecord r;

	return count_held(l) > 0 && pending_get(&StrmArena, &l->group->pending, id, &r) &&
		r.consumer != 0;
}

/*
 * The entries that are held or in flight, each once.  Those that only wait for their backoff do not
 * count: a read that records the wait has them in flight, and one whose takeover was rolled back
 * still has its former owner.  Nor do those that a consuming read has released unused.
 */
uint64
strm_active_count(const Limited *l)
{
	const GroupShare *g = l->share;
	uint64		active = count_held(l) + count_in_flight(l);
	uint64		now = strm_now_ms();
	StreamId	id = STREAMID_MIN;

	AssertLocked(l->ss);
	if (g == NULL || (count_held(l) == 0 && g->nfailed == 0 && !g->any_aside))
		return active;
	while (sid_next(&id) && strm_flight_next(g, id, &id))
	{
		Flight		f;

		(void) strm_flight_get(g, id, &f);
		if (f.aside)
			active--;
		if ((f.part != 0 || f.due > now) && is_held(l, id))
			active--;
	}
	return active;
}

/* Up to `most` of the active entries that a read could take over. */
static uint64
count_timed_out(const Limited *l, uint64 idle, uint64 most)
{
	uint64		now = strm_now_ms();
	PendingFilter filter = {.owned = true, .owned_upto = now - Min(idle, now)};
	PendingWalk w;
	PendingRecord r;
	uint64		n = 0;

	if (idle > now || count_held(l) == 0)
		return 0;
	pending_walk(&w, &StrmArena, &l->group->pending, &filter, STREAMID_MIN);
	while (n < most && pending_walk_next(&w, &r))
	{
		Flight		f = {0};

		if (l->share != NULL)
			(void) strm_flight_get(l->share, r.id, &f);
		n += f.part == 0 && f.due <= now;
	}
	return n;
}

/*
 * An entry that has timed out keeps its slot for its next consumer.  But if max_active was lowered
 * below the active entries, they are taken over only as far as it allows.
 */
static void
allow_slots(const Limited *l, uint64 want, uint64 idle, Allowance *a)
{
	uint64		most = l->options->max_active;
	uint64		active = count_held(l) + count_in_flight(l);

	if (active + want > most)
		active = strm_active_count(l);
	a->slots = most - Min(active, most);
	if (active > most)
	{
		active -= count_timed_out(l, idle, active - most + want);
		a->takeovers = most - Min(active, most);
	}
}

Allowance
strm_allowance(const Limited *l, uint64 want, uint64 idle)
{
	Allowance	a = {PG_UINT64_MAX, PG_UINT64_MAX, PG_UINT64_MAX};

	if (strm_pause_lasts(l->options))
		a.total = 0;
	else if (l->options->rate.rate != 0)
		a.total = rate_tokens(l);
	if (a.total == 0)
		a.due = strm_allowance_due(l);
	else if (l->options->max_active != 0)
		allow_slots(l, want, idle, &a);
	return a;
}
