/*
 * pin.c
 *	  Keeping retention from a job that was redriven in place.
 *
 * Locking: as said in group.h.
 */
#include "pin.h"

static bool
is_unfinished(const Arena *a, const StreamGroup *g, StreamId id)
{
	PendingRecord r;

	return pending_get(a, &g->pending, id, &r) && r.time != PENDING_NEVER;
}

EngStatus
pin_set(Arena *a, Stream *s, StreamGroup *g, StreamId id, const PinOrigin *origin, ArenaUse use)
{
	Pin		   *pin = (Pin *) idtree_find(a, &g->pins, id);

	if (!is_unfinished(a, g, id))
		return ENG_NOTFOUND;
	if (pin == NULL)
	{
		EngHandle	h = arena_alloc(a, sizeof(Pin), use);

		if (h == 0)
			return ENG_NOMEM;
		pin = arena_ptr(a, h);
		pin->node = (IdNode) {.key = id};
		idtree_link(a, &g->pins, h);
	}
	pin->origin = *origin;
	if (sid_cmp(id, s->top_pin) > 0)
		s->top_pin = id;
	return ENG_OK;
}

void
pin_remove(Arena *a, StreamGroup *g, StreamId id)
{
	if (idtree_find(a, &g->pins, id) != NULL)
		idtree_remove(a, &g->pins, id);
}

/* Would the trim keep an entry that was appended at the redrive? */
static bool
pin_holds(const PinOrigin *origin, const StreamHeader *header, TrimGoal goal)
{
	StreamId	next = origin->last_id;

	/* Explicit ids need not be times.  A later entry with an earlier "time" shows that. */
	bool		ids_are_times = sid_cmp(header->last_id, origin->last_id) <= 0 ||
		header->last_id.ms >= origin->time;

	if (goal.maxlen > 0)
		return header->entries_added < origin->entries_added ||
			header->entries_added - origin->entries_added < goal.maxlen;
	(void) sid_next(&next);
	return sid_cmp(goal.minid, next) <= 0 || (ids_are_times && goal.minid.ms <= origin->time);
}

StreamId
stream_first_pinned(const Arena *a, const Stream *s, const StreamHeader *header, TrimGoal goal,
					StreamId from)
{
	StreamId	first = STREAMID_MAX;

	/* A trim with KEEPREF leaves records, and so pins, below the first entry. */
	if (sid_cmp(from, s->first_id) < 0)
		from = s->first_id;
	(void) sid_prev(&from);
	for (const StreamGroup *g = group_after(a, s, NULL, 0); g != NULL;
		 g = group_after(a, s, g->name, g->name_len))
	{
		for (const Pin *pin = pin_after(a, g, from);
			 pin != NULL && sid_cmp(pin->node.key, first) < 0; pin = pin_after(a, g, pin->node.key))
		{
			if (pin_holds(&pin->origin, header, goal))
				first = pin->node.key;
		}
	}
	return first;
}

const char *
pins_check(const Arena *a, const Stream *s, const StreamGroup *g)
{
	for (const Pin *pin = pin_after(a, g, STREAMID_MIN); pin != NULL;
		 pin = pin_after(a, g, pin->node.key))
	{
		if (!is_unfinished(a, g, pin->node.key))
			return "a finished or parked job is pinned";
		if (sid_cmp(pin->node.key, s->top_pin) > 0)
			return "a pin is above the highest";
	}
	return idtree_check(a, &g->pins);
}
