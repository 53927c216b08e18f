/*
 * cancelled.c
 *	  The jobs that a group has cancelled, which replays leave out.
 */
#include <assert.h>

#include "cancelled.h"
#include "group_int.h"

static void
forget_upto(StreamGroup *g, StreamId id)
{
	if (sid_cmp(id, g->forgotten) > 0)
		g->forgotten = id;
}

static void
keep_highest(Arena *a, StreamGroup *g)
{
	StreamId	lo;
	StreamId	hi;

	while (cancelled_count(g) > CANCELLED_MAX &&
		   idset_next(a, &g->cancelled, STREAMID_MIN, &lo, &hi))
	{
		idset_drop(a, &g->cancelled, lo);
		forget_upto(g, hi);
	}
}

void
cancelled_apply(Arena *a, const Stream *s, StreamGroup *g, const Gop *op)
{
	AliveWalk	alive = {.a = a, .s = s};

	for (uint32_t i = 0; i < op->nruns; i++)
	{
		GopRun		run = gop_run(op, i);
		StreamId	first = run.after;
		[[maybe_unused]] EngStatus st = ENG_OK;

		(void) sid_next(&first);
		if (op->flags & GOP_FORGET)
			forget_upto(g, run.last);
		else if (op->flags & GOP_UNDO)
			st = idset_remove(a, &g->cancelled, first, run.last, ARENA_CHARGED);
		else
			st = idset_add(a, &g->cancelled, first, run.last, ARENA_CHARGED);
		assert(st == ENG_OK);

		/* delete_acked or a concurrent trim may have removed the entries. */
		if (op->flags != 0 || !is_alive(&alive, run.last))
			cancelled_lapse(a, s, g, first);
	}
	keep_highest(a, g);
}

void
cancelled_lapse(Arena *a, const Stream *s, StreamGroup *g, StreamId id)
{
	StreamId	lo;
	StreamId	hi;
	StreamId	found;

	if (!idset_range(a, &g->cancelled, id, &lo, &hi))
		return;
	if (sid_cmp(lo, hi) == 0 ? !stream_remains(a, s, id)
		: !stream_first_from(a, s, lo, &found) || sid_cmp(found, hi) > 0)
		idset_drop(a, &g->cancelled, id);
}

void
cancelled_lapse_run(Arena *a, const Stream *s, StreamGroup *g, StreamId first, StreamId last)
{
	StreamId	from = first;
	StreamId	lo;
	StreamId	hi;

	cancelled_lapse(a, s, g, first);
	cancelled_lapse(a, s, g, last);
	while (idset_next(a, &g->cancelled, from, &lo, &hi) && sid_cmp(hi, last) <= 0)
	{
		if (idset_range(a, &g->cancelled, hi, &lo, &hi) && sid_cmp(lo, first) >= 0)
			idset_drop(a, &g->cancelled, lo);
		from = hi;
		if (!sid_next(&from))
			break;
	}
}

void
cancelled_drop_upto(Arena *a, StreamGroup *g, StreamId last)
{
	(void) idset_remove(a, &g->cancelled, STREAMID_MIN, last, ARENA_SHRINK);
	if (sid_cmp(g->forgotten, last) <= 0)
		g->forgotten = STREAMID_MIN;
}

void
cancelled_drop_above(Arena *a, StreamGroup *g, StreamId last)
{
	if (sid_cmp(g->forgotten, last) > 0)
		g->forgotten = last;
	if (sid_next(&last))
		(void) idset_remove(a, &g->cancelled, last, STREAMID_MAX, ARENA_SHRINK);
}

const char *
cancelled_check(const Arena *a, const StreamGroup *g)
{
	if (cancelled_count(g) > CANCELLED_MAX)
		return "a group remembers too many cancellations";
	return idset_check(a, &g->cancelled);
}
