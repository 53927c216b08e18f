/*
 * overlay_read.c
 *	  Reading a group through this transaction's overlay: its cursor, its policy and its records.
 *
 * overlay.c derives the overlay.  What that does not hold comes from the merged group, under the
 * stream's lock.
 */
#include "postgres.h"

#include "view/overlay_int.h"

#define HINT_MS			1000	/* until the hint is made anew, since more records come due */
#define HINT_RECORDS	32		/* fewer own records need none */

/* --- the group and single records --- */

bool
groups_any(Target *t)
{
	bool		any = t->pend != NULL && t->pend->groups != NULL;

	if (!any && strm_lock(t->ss, t->id, LW_SHARED))
	{
		any = t->ss->stream.groups.nkeys > 0;
		strm_unlock(t->ss);
	}
	return any;
}

bool
overlay_undelivered(const GroupPend *gp, const StreamGroup *base, StreamId id)
{
	const OwnRecord *own = overlay_record(gp, id);

	if (own != NULL && own->given)
		return false;
	if (gp != NULL && gp->cursor_set)
		return sid_cmp(id, gp->set_to) > 0;
	if (base == NULL)
		return false;
	if (overlay_passed(gp, base, id))
		return false;
	if (sid_cmp(id, overlay_merged_cursor(base, gp)) > 0)
		return gp == NULL || sid_cmp(id, gp->skipped) > 0;
	return idset_has(&StrmArena, &base->gaps, id);
}

/* The same if the merged record does not show. */
static OwnRecord *
hiding_record(const GroupPend *gp, StreamId id)
{
	OwnRecord  *own = overlay_record(gp, id);

	return own != NULL && !own->shows ? own : NULL;
}

bool
overlay_unborn(const GroupPend *gp, StreamId id)
{
	return gp != NULL && sid_cmp(id, gp->lowest_last) > 0;
}

/* What became of a merged record by own deletions of consumers; false: it is
 * gone. */
static bool
after_drops(const GroupPend *gp, const StreamGroup *base, SeenRecord *r)
{
	const Consumer *owner;
	const OwnConsumer *c;

	if (gp == NULL || !gp->any_dropped || !r->owned)
		return true;
	owner = group_consumer_numbered(&StrmArena, base, r->number);
	c = owner != NULL ? overlay_consumer(gp, owner->name, owner->name_len, NULL) : NULL;
	if (c == NULL || c->dropped == DROPPED_NOT)
		return true;
	if (c->dropped == DROPPED_ALL)
		return false;
	r->owned = false;
	r->number = 0;
	r->time = 0;
	return true;
}

/* Has the merged group a record of the id that we have not removed with its consumer? */
static bool
has_merged_record(const GroupPend *gp, const StreamGroup *base, StreamId id)
{
	PendingRecord r;

	return base != NULL && !overlay_unborn(gp, id) &&
		pending_get(&StrmArena, &base->pending, id, &r) &&
		after_drops(gp, base, &(SeenRecord) {.owned = r.consumer != 0, .number = r.consumer});
}

typedef bool (*References) (const Pend *p, const GroupPend *gp, const StreamGroup *base,
							StreamId id);

/* Does this group?  base: the merged one if it shows. */
static bool
references(const Pend *p, const GroupPend *gp, const StreamGroup *base, StreamId id)
{
	const OwnRecord *own = hiding_record(gp, id);

	if (own != NULL && (own->there || own->given))
		return own->there;
	if (own == NULL && has_merged_record(gp, base, id))
		return true;
	return overlay_undelivered(gp, base, id);
}

static bool
references_absent(const Pend *p, const GroupPend *gp, const StreamGroup *base, StreamId id)
{
	const OwnRecord *own = hiding_record(gp, id);

	if (sid_cmp(id, overlay_last_delivered(base, gp)) > 0)
		return true;
	if (pend_refs_gone(p, id))
		return false;
	if (own != NULL)
		return own->there;
	return has_merged_record(gp, base, id);
}

static bool
any_group(const Target *t, StreamId id, References refers)
{
	const StreamGroup *g = NULL;

	AssertLocked(t->ss);
	while ((g = group_after(&StrmArena, &t->ss->stream, g ? g->name : NULL, g ? g->name_len : 0)) != NULL)
	{
		GroupPend  *gp = gpend_find(t->pend, g->name, g->name_len);

		if ((gp == NULL || !gp->hides) && refers(t->pend, gp, g, id))
			return true;
	}
	for (GroupPend *gp = t->pend ? t->pend->groups : NULL; gp != NULL; gp = gp->next)
		if (gp->hides && gp->exists && refers(t->pend, gp, NULL, id))
			return true;
	return false;
}

bool
strm_referenced(const Target *t, StreamId id)
{
	return any_group(t, id, references);
}

bool
strm_absent_referenced(const Target *t, StreamId id)
{
	return any_group(t, id, references_absent);
}

StreamGroup *
overlay_base(const GroupTarget *gt, const GroupPend *gp)
{
	AssertLocked(gt->t.ss);
	return gp != NULL && gp->hides ? NULL : group_find(&StrmArena, &gt->t.ss->stream, gt->name, gt->len);
}

bool
overlay_exists(const GroupTarget *gt, const GroupPend *gp)
{
	return gp != NULL && gp->hides ? gp->exists : overlay_base(gt, gp) != NULL;
}

bool
overlay_passed(const GroupPend *gp, const StreamGroup *base, StreamId id)
{
	return gp != NULL && sid_cmp(id, gp->skipped) <= 0 &&
		(gp->forwarded || sid_cmp(id, base->last_delivered) > 0);
}

StreamId
overlay_merged_cursor(const StreamGroup *base, const GroupPend *gp)
{
	StreamId	cursor = base != NULL ? base->cursor : STREAMID_MIN;

	return gp != NULL && sid_cmp(gp->lowered, cursor) < 0 ? gp->lowered : cursor;
}

StreamId
overlay_cursor(const StreamGroup *base, const GroupPend *gp)
{
	StreamId	cursor = overlay_merged_cursor(base, gp);

	if (gp != NULL && (gp->cursor_set || sid_cmp(gp->cursor, cursor) > 0))
		cursor = gp->cursor;
	if (gp != NULL)
		raise_id(&cursor, gp->skip_top);
	return cursor;
}

StreamId
overlay_last_delivered(const StreamGroup *base, const GroupPend *gp)
{
	StreamId	last = base != NULL ? base->last_delivered : STREAMID_MIN;

	if (gp != NULL && sid_cmp(gp->lowered, last) < 0)
		last = gp->lowered;
	return gp != NULL && (gp->cursor_set || sid_cmp(gp->cursor, last) > 0) ? gp->cursor : last;
}

void
overlay_policy(const StreamGroup *base, const GroupPend *gp, GroupPolicy *policy)
{
	if (gp != NULL && gp->policy_set)
		*policy = gp->policy;
	else if (base != NULL)
		group_policy(&StrmArena, base, policy);
	else
		*policy = (GroupPolicy) {.in_order = true};
	if (gp == NULL)
		return;
	if (gp->pause_set)
		policy->options.paused = gp->paused;
	if (gp->until_set)
		policy->options.paused_until = gp->paused_until;
	for (GroupLimit which = 0; gp->limits_set >> which != 0; which++)
		if (gp->limits_set & 1 << which)
			policy_set_limit(&policy->options, which, gp->limits[which]);
	if (gp->failures.given != 0)
		failures_apply(&gp->failures, &policy->max_deliveries, &policy->options);
}

OwnRecord *
overlay_record(const GroupPend *gp, StreamId id)
{
	return gp != NULL && gp->records != NULL ? hash_search(gp->records, &id, HASH_FIND, NULL) : NULL;
}

/* Attempts count until we have it in flight: then they are counted in, or end
 * with our delivery. */
static void
add_flight(const GroupTarget *gt, const GroupShare *g, SeenRecord *r)
{
	Flight		f = {0};

	if (g != NULL)
		(void) strm_flight_get(g, r->id, &f);
	r->flight = f.part;
	r->waits = f.due;
	r->attempts = f.part != 0 && gt->t.pend != NULL && f.part == gt->t.pend->part ? 0 : f.attempts;
	/* FATAL may have set it to the most */
	r->count = Min(r->count + r->attempts, (uint64) PG_INT64_MAX);
}

/*
 * A queue's parked job is not dead while a replay has yet to reach it: it waits, with new attempts.
 * The stored record stays as it is, in case the group moves forward first.
 */
static inline void
await_replay(const GroupPend *gp, const StreamGroup *base, SeenRecord *r)
{
	GroupPolicy policy;

	if (!record_is_parked(r) || !overlay_undelivered(gp, base, r->id))
		return;
	overlay_policy(base, gp, &policy);
	if (policy_is_queue(&policy))
		r->time = r->count = 0;
}

static bool
see_own(const GroupTarget *gt, const GroupPend *gp, const StreamGroup *base, const GroupShare *g,
		const OwnRecord *own, SeenRecord *r)
{
	if (!own->there || (gt->t.pend != NULL && pend_refs_gone(gt->t.pend, own->id)))
		return false;
	*r = (SeenRecord) {
		.id = own->id, .owned = own->consumer >= 0, .own = own->consumer,
		.time = own->time, .count = own->count, .snoozed = own->snoozed, .reason = true
	};
	await_replay(gp, base, r);
	add_flight(gt, g, r);
	return true;
}

static bool
see_base(const GroupTarget *gt, const GroupPend *gp, const StreamGroup *base, const GroupShare *g,
		 const PendingRecord *b, SeenRecord *r)
{
	if (overlay_unborn(gp, b->id) || (gt->t.pend != NULL && pend_refs_gone(gt->t.pend, b->id)))
		return false;
	*r = (SeenRecord) {
		.id = b->id, .owned = b->consumer != 0, .number = b->consumer, .own = -1,
		.time = b->time, .count = b->count, .snoozed = b->snoozed,
		.reason = base->reasons.nkeys > 0
	};
	if (!after_drops(gp, base, r))
		return false;
	await_replay(gp, base, r);
	add_flight(gt, g, r);
	return true;
}

bool
seen_record(const GroupTarget *gt, const GroupPend *gp, const StreamGroup *base, const GroupShare *g,
			StreamId id, SeenRecord *r)
{
	OwnRecord  *own = hiding_record(gp, id);
	PendingRecord b;

	if (own != NULL)
		return see_own(gt, gp, base, g, own, r);
	return base != NULL && pending_get(&StrmArena, &base->pending, id, &b) &&
		see_base(gt, gp, base, g, &b, r);
}

/* --- walking --- */

void
seen_walk_prepare(SeenWalk *w, const GroupTarget *gt, const GroupPend *gp, const SeenFilter *f, bool own)
{
	HASH_SEQ_STATUS seq;
	OwnRecord  *r;

	memset(w, 0, sizeof(*w));
	w->gt = gt;
	w->gp = gp;
	w->filter = *f;
	w->with_own = own;
	if (gp == NULL || gp->records == NULL || !own)
		return;
	w->own = MemoryContextAllocHuge(CurrentMemoryContext,
									Max(1, hash_get_num_entries(gp->records)) * sizeof(StreamId));
	hash_seq_init(&seq, gp->records);
	while ((r = hash_seq_search(&seq)) != NULL)
		APPEND(w->own, w->nown, hash_get_num_entries(gp->records)) = r->id;
	if (w->nown > 1)
		qsort(w->own, w->nown, sizeof(StreamId), sid_sort_cmp);
}

void
seen_range_prepare(SeenWalk *w, const GroupTarget *gt, const GroupPend *gp, const SeenFilter *f,
				   StreamId lo, StreamId hi)
{
	seen_walk_prepare(w, gt, gp, f, sid_cmp(lo, hi) < 0);
	if (!w->with_own && overlay_record(gp, lo) != NULL)
	{
		w->own = palloc(sizeof(StreamId));
		APPEND(w->own, w->nown, 1) = lo;
	}
}

static void
next_base(SeenWalk *w)
{
	w->has_base = w->base != NULL && pending_walk_next(&w->walk, &w->base_record);
}

/* Where a walk over the merged records that are released and due by `upto` can begin. */
static StreamId
first_unhidden(const GroupPend *gp, const StreamGroup *base, uint64 upto)
{
	ReleasedHint *hint = gp->released_hint;
	PendingFilter filter = {.released = true};
	PendingWalk walk;
	PendingRecord r;

	if (hint->releases != base->releases || hint->upto < upto)
		*hint = (ReleasedHint) {STREAMID_MIN, upto + HINT_MS, base->releases};
	filter.released_upto = hint->upto;
	pending_walk(&walk, &StrmArena, &base->pending, &filter, hint->from);
	while (pending_walk_next(&walk, &r) && hiding_record(gp, r.id) != NULL)
		hint->from = r.id;
	return hint->from;
}

void
seen_walk_begin(SeenWalk *w, StreamId from)
{
	int			lo = 0;
	int			hi = w->nown;
	PendingFilter filter = w->filter.base;

	AssertLocked(w->gt->t.ss);
	w->base = overlay_base(w->gt, w->gp);
	w->g = strm_share(w->gt->t.ss, w->gt->name, w->gt->len, false);
	if (w->base != NULL && w->filter.of_consumer)
	{
		const Consumer *c = group_consumer(&StrmArena, w->base, w->filter.consumer, w->filter.consumer_len);

		if (c == NULL)
			w->base = NULL;
		else
			filter.consumer = w->number = c->number;
	}
	if (w->filter.fatal && w->base != NULL && w->base->pending.parked > 0)
		filter.released_upto = PENDING_NEVER;
	/* what a dropped consumer had is seen as released */
	if (w->gp != NULL && w->gp->any_dropped)
		filter = (PendingFilter) {0, true, true, PG_UINT64_MAX, PG_UINT64_MAX};
	while (lo < hi)
	{
		int			mid = (lo + hi) / 2;

		if (sid_cmp(w->own[mid], from) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	w->pos = lo;
	if (w->base != NULL && !filter.owned && filter.released_upto < PENDING_NEVER - HINT_MS &&
		w->gp != NULL && w->gp->records != NULL &&
		hash_get_num_entries(w->gp->records) >= HINT_RECORDS)
	{
		StreamId	first = first_unhidden(w->gp, w->base, filter.released_upto);

		if (sid_cmp(first, from) > 0)
			from = first;
	}
	if (w->base != NULL)
		pending_walk(&w->walk, &StrmArena, &w->base->pending, &filter, from);
	next_base(w);
}

/* Does it pass the filter?  (Of a merged record: after what our own deletions
 * of consumers have made of it.) */
static bool
wanted(const SeenWalk *w, const SeenRecord *r)
{
	const PendingFilter *f = &w->filter.base;

	if (!r->owned)
		return f->released && !w->filter.of_consumer && !record_is_spent(r, w->filter.spent_at) &&
			(r->time <= f->released_upto || (w->filter.fatal && record_is_fatal(r)));
	if (!f->owned || r->time > f->owned_upto)
		return false;
	if (w->filter.of_consumer && r->own < 0)
		return r->number == w->number;
	if (w->filter.of_consumer)
	{
		const OwnConsumer *c = &w->gp->consumers[r->own];

		return c->len == w->filter.consumer_len && memcmp(c->name, w->filter.consumer, c->len) == 0;
	}
	return true;
}

bool
seen_walk_next(SeenWalk *w, SeenRecord *r)
{
	return seen_range_next(w, STREAMID_MAX, r);
}

bool
seen_range_next(SeenWalk *w, StreamId hi, SeenRecord *r)
{
	while (w->has_base || w->pos < w->nown)
	{
		int			c = !w->has_base ? 1 : w->pos >= w->nown ? -1 :
			sid_cmp(w->base_record.id, w->own[w->pos]);
		bool		seen;

		if (sid_cmp(c < 0 ? w->base_record.id : w->own[w->pos], hi) > 0)
			break;
		if (c < 0)
		{
			/* one that became ours since the walk was prepared lies behind */
			seen = hiding_record(w->gp, w->base_record.id) == NULL &&
				see_base(w->gt, w->gp, w->base, w->g, &w->base_record, r);
			next_base(w);
		}
		else
		{
			const OwnRecord *own = hiding_record(w->gp, w->own[w->pos]);

			seen = own != NULL ? see_own(w->gt, w->gp, w->base, w->g, own, r) :
				c == 0 && see_base(w->gt, w->gp, w->base, w->g, &w->base_record, r);
			w->pos++;
			if (c == 0)
				next_base(w);
		}
		if (seen && wanted(w, r))
			return true;
	}
	return false;
}
