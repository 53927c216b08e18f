/*
 * image_past.c
 *	  Reading the header and the groups of a stream as the snapshot sees them.
 *
 * They come from a rebuilt stream (view/rebuilt.h).  That is private, and has neither jobs in
 * flight nor this transaction's changes, so the engine is read directly.  All is copied, because
 * the next read of entries may free it.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "api/image.h"
#include "engine/pin.h"
#include "view/overlay.h"
#include "view/rebuilt.h"

static char *
copy_text(const char *bytes, uint32 len)
{
	return memcpy(palloc(Max(len, 1)), bytes, len);
}

static void
read_gaps(const Arena *a, const StreamGroup *g, GroupImage *state)
{
	StreamId	from = STREAMID_MIN;
	IdRange		gap;

	for (bool more = true; more && group_owes_next(a, g, from, &gap.lo, &gap.hi);)
		more = image_add_gap(state, gap, &from);
}

static void
read_consumers(const Arena *a, const StreamGroup *g, GroupImage *state)
{
	state->consumers = palloc_extended(g->consumers.nkeys * sizeof(ConsumerView), MCXT_ALLOC_HUGE);
	for (const Consumer *c = group_consumer_after(a, g, NULL, 0); c != NULL;
		 c = group_consumer_after(a, g, c->name, c->name_len))
	{
		CHECK_FOR_INTERRUPTS();
		APPEND(state->consumers, state->nconsumers, g->consumers.nkeys) = (ConsumerView) {
			copy_text(c->name, c->name_len), c->name_len, c->pending, c->seen, c->active
		};
	}
}

static PendingView
view_of(const Arena *a, const StreamGroup *g, const GroupImage *state, const PendingRecord *stored)
{
	SeenRecord	r = {.owned = stored->consumer != 0, .time = stored->time, .count = stored->count};
	const Consumer *owner = r.owned ? group_consumer_numbered(a, g, stored->consumer) : NULL;
	PendingView v = {stored->id, r.owned};

	/* As in await_replay. */
	if (record_is_parked(&r) && group_owes(a, g, v.id) && policy_is_queue(&state->policy))
		r.time = r.count = 0;
	v.time = r.time;
	v.due = r.owned ? 0 : record_due(&r);
	v.deliveries = r.count;
	if (owner != NULL)
	{
		v.consumer = copy_text(owner->name, owner->name_len);
		v.consumer_len = owner->name_len;
	}
	if ((v.reason = group_reason(a, g, v.id, &v.reason_len)) != NULL)
		v.reason = copy_text(v.reason, v.reason_len);
	return v;
}

static void
read_pending(const Arena *a, const StreamGroup *g, GroupImage *state)
{
	PendingFilter all = {0, true, true, PG_UINT64_MAX, PG_UINT64_MAX};
	PendingWalk walk;
	PendingRecord r;

	state->pending = palloc_extended(g->pending.n * sizeof(PendingView), MCXT_ALLOC_HUGE);
	pending_walk(&walk, a, &g->pending, &all, STREAMID_MIN);
	while (pending_walk_next(&walk, &r))
	{
		PendingView v = view_of(a, g, state, &r);

		CHECK_FOR_INTERRUPTS();
		APPEND(state->pending, state->npending, g->pending.n) = v;
	}
}

static void
read_pins(const Arena *a, const StreamGroup *g, GroupImage *state)
{
	Size		room = 0;

	for (const Pin *pin = pin_after(a, g, STREAMID_MIN); pin != NULL;
		 pin = pin_after(a, g, pin->node.key))
	{
		GROW(state->pins, state->npins, room, 1);
		APPEND(state->pins, state->npins, room) = pin->node.key;
	}
}

static Cancelled
read_cancelled(const Arena *a, const StreamGroup *g)
{
	Cancelled	c = {.forgotten = g->forgotten};
	Size		room = 0;
	IdRange		r;

	for (StreamId from = STREAMID_MIN; idset_next(a, &g->cancelled, from, &r.lo, &r.hi);)
	{
		GROW(c.ranges, c.n, room, 1);
		APPEND(c.ranges, c.n, room) = r;
		from = r.hi;
		if (!sid_next(&from))
			break;
	}
	return c;
}

static void
read_group(const Arena *a, const StreamGroup *g, GroupImage *state)
{
	GroupPolicy *policy = &state->policy;

	*state = (GroupImage) {
		{copy_text(g->name, g->name_len), g->name_len}, g->cursor, g->last_delivered,
		Max(g->entries_read, -1)
	};
	group_policy(a, g, policy);
	if (policy->dead_letter_len > 0)
		policy->dead_letter = copy_text(policy->dead_letter, policy->dead_letter_len);
	read_gaps(a, g, state);
	read_pending(a, g, state);
	read_consumers(a, g, state);
	read_pins(a, g, state);
	state->cancelled = read_cancelled(a, g);
}

void
image_read_past(const Target *t, Image *image)
{
	const SharedStream *ss = rebuilt_stream(t, GetActiveSnapshot());
	const Arena *a = strm_arena(ss);
	const Stream *s = &ss->stream;

	stream_get_header(s, &image->header);
	image->headroom = s->headroom.total;
	image->groups = palloc_extended(s->groups.nkeys * sizeof(GroupImage), MCXT_ALLOC_HUGE);
	image->ngroups = 0;
	for (const StreamGroup *g = group_after(a, s, NULL, 0); g != NULL;
		 g = group_after(a, s, g->name, g->name_len))
	{
		CHECK_FOR_INTERRUPTS();
		read_group(a, g, &image->groups[image->ngroups++]);
	}
}
