/*
 * job_times.c
 *	  The times of a pending job that its record has overwritten.
 *
 * Locking: as said in group.h.
 */
#include "job_times.h"

/* The most jobs of one group that have times. */
#define JOB_TIMES_MAX	10000

static JobTimes *
find_times(const Arena *a, const StreamGroup *g, StreamId id)
{
	uint8_t		key[16];
	uint64_t	h;

	if (g->job_times.nkeys == 0)
		return NULL;
	sid_to_key(id, key);
	return rax_find(a, &g->job_times, key, sizeof(key), &h) ? arena_ptr(a, h) : NULL;
}

JobTimes
job_times_get(const Arena *a, const StreamGroup *g, StreamId id)
{
	const JobTimes *times = find_times(a, g, id);

	return times != NULL ? *times : (JobTimes) {0};
}

static void
set_times(Arena *a, StreamGroup *g, StreamId id, const JobTimes *times)
{
	JobTimes   *kept = find_times(a, g, id);
	uint8_t		key[16];
	EngHandle	h;

	if ((times->restarted | times->due | times->delivered | times->snoozed) == 0)
	{
		job_times_remove(a, g, id);
		return;
	}
	if (kept != NULL)
	{
		*kept = *times;
		return;
	}
	h = g->job_times.nkeys < JOB_TIMES_MAX ? arena_alloc(a, sizeof(JobTimes), ARENA_NORMAL) : 0;
	if (h == 0)
		return;
	*(JobTimes *) arena_ptr(a, h) = *times;
	sid_to_key(id, key);
	if (rax_insert(a, &g->job_times, key, sizeof(key), h, NULL, ARENA_NORMAL) != ENG_OK)
		arena_free(a, h);
}

static bool
has_due_time(const PendingRecord *r)
{
	return r->consumer == 0 && r->time > PENDING_FIRST;
}

/* Snoozes end a run of failures only once they have lasted for the group's target. */
static void
note_snooze(JobTimes *times, const StreamGroup *g, const PendingRecord *r, uint64_t now)
{
	/* A snooze before the first failure shows in the record until it is delivered. */
	if (r->count == 0)
	{
		*times = (JobTimes) {0};
		return;
	}
	/* The pause after a failure that has cost no attempt is none. */
	if (!r->snoozed)
		return;
	if (times->failures != r->count)
	{
		times->failures = r->count;
		times->snoozed = now;
	}
	if (r->time > times->snoozed + policy_target(&g->options))
		times->restarted = r->time;
}

void
job_times_change(Arena *a, StreamGroup *g, const PendingRecord *old, const PendingRecord *r,
				 uint64_t now)
{
	JobTimes	times = job_times_get(a, g, r->id);
	bool		heartbeat = r->consumer != 0 && r->consumer == old->consumer &&
		r->count == old->count;

	if (now == 0 || r->time == PENDING_NEVER)
	{
		job_times_remove(a, g, r->id);
		return;
	}
	if (!heartbeat)
		times.delivered = 0;
	else if (times.delivered == 0)
		times.delivered = old->time;

	if (has_due_time(r))
	{
		times.due = 0;
		if (r->count < old->count)
			note_snooze(&times, g, r, now);
	}
	else if (has_due_time(old))
	{
		times.due = old->time < now ? old->time : now;
		if (old->count == 0 || old->time == PENDING_NEVER || times.restarted > now)
			times.restarted = times.due;
	}
	set_times(a, g, r->id, &times);
}

void
job_times_redriven(Arena *a, StreamGroup *g, StreamId id, uint64_t now)
{
	JobTimes	times = {.restarted = now, .due = now};
	PendingRecord r;

	if (pending_get(a, &g->pending, id, &r))
		set_times(a, g, id, &times);
}

void
job_times_remove(Arena *a, StreamGroup *g, StreamId id)
{
	uint8_t		key[16];
	uint64_t	h;

	if (g->job_times.nkeys == 0)
		return;
	sid_to_key(id, key);
	if (rax_remove(a, &g->job_times, key, sizeof(key), &h))
		arena_free(a, h);
	if (g->job_times.nkeys == 0)
		job_times_clear(a, g);
}

static void
free_times(void *arg, uint64_t value)
{
	arena_free(arg, value);
}

void
job_times_clear(Arena *a, StreamGroup *g)
{
	rax_clear(a, &g->job_times, free_times, a);
}
