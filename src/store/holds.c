/*
 * holds.c
 *	  Which jobs hold a key.
 *
 *		key		a  b  a  c	  b		one job of each order key is out; the others wait behind it
 *		id		1  2  3  4	  5		out: 1 2 4
 *
 * A tenant can have any number of active jobs, and its holds count them.
 *
 * A job that is chosen holds its keys.  Nobody takes that back: a hold counts as long as the job is
 * out or active, which is looked up.  So no path by which jobs end can forget it.  Holds that no
 * longer count are dropped when they are met.
 *
 * After a restart nothing is known.  The first read finds out, from the jobs that are out
 * (sched/key_holds.c).  A redriven job gets its hold in the same way, since a commit cannot read
 * its key.
 *
 * A key is free only for the snapshots that see the commit that freed it (turns.c).
 */
#include "postgres.h"

#include "store/backlog.h"
#include "store/due.h"
#include "store/holds.h"

/* In a word of KeyTable.held: the job has finished since it got the hold. */
#define FINISHED		1

/* Expired holds that a group may keep beyond those that its jobs account for. */
#define SPARE_HOLDS		256

/* The removal of more held jobs than this wakes all keys instead. */
#define TOUCHED_MAX		BATCH

static HoldRole
role_of(const KeyTable *t, const Key *k)
{
	return is_tenant(k) && counts_tenants(&t->fields) ? HOLD_TENANT : HOLD_ORDER;
}

static inline uint64
held_word(const KeyTable *t, HoldRole role, StreamId id)
{
	return t->held[role].nkeys > 0 ? idmap_get(&StrmArena, &t->held[role], id) : 0;
}

Key *
key_holding(const KeyTable *t, HoldRole role, StreamId id)
{
	uint64		word = held_word(t, role, id);

	return word & FINISHED ? NULL : key_at(word);
}

Key *
tenant_holding(const KeyTable *t, StreamId id)
{
	HoldRole	role = counts_tenants(&t->fields) ? HOLD_TENANT : HOLD_ORDER;

	return t->fields.first.uses & KEY_FAIR ? key_at(held_word(t, role, id) & ~FINISHED) : NULL;
}

/* Advance *id to the key's next hold. */
static inline bool
next_hold(const Key *k, StreamId *id)
{
	const IdNode *n = k->holds.nkeys > 0 ? idtree_above(&StrmArena, &k->holds, *id) : NULL;

	if (n != NULL)
		*id = n->key;
	return n != NULL;
}

static void
drop_hold(GroupShare *g, const StreamGroup *group, Key *k, StreamId id)
{
	KeyTable   *t = keys_of(g);

	idtree_remove(&StrmArena, &k->holds, id);
	idmap_remove(&StrmArena, &t->held[role_of(t, k)], id);
	if (k->hides)
		due_renew(g, group, id);
	if (k->holds.nkeys == 0 && (k->place == KEY_OUT || k->place == KEY_ASLEEP ||
								(k->place == KEY_IN_TURN && k->due != 0 && !line_exists(&k->line))))
		key_wake(t, k);
}

/* --- order keys --- */

/* How a job stands; of two of a key the one that comes first here goes first. */
typedef enum Standing
{
	AT_WORK,
	WAITS,						/* after a failure, or given back */
	NOT_OUT
} Standing;

/* A job had its entry when it got its hold, so the costly search is rarely needed. */
static bool
has_entry(const GroupShare *g, StreamId id)
{
	const Stream *s = &STRM_PTR(SharedStream, g->stream)->stream;
	const KeyTable *t = keys_of(g);

	return (t != NULL && !t->holds_deleted && sid_cmp(id, s->shelf.trimmed) >= 0 &&
			held_word(t, HOLD_ORDER, id) != 0) || stream_remains(&StrmArena, s, id);
}

/*
 * asks: the job is the reader's to take.  Then being in flight says only that its transaction has
 * changed the record.
 */
static Standing
standing(const GroupShare *g, const StreamGroup *group, StreamId id, bool asks)
{
	PendingRecord r;
	Flight		f = {0};
	bool		tried = strm_flight_get(g, id, &f) && !f.rewound;

	if (f.purges)
		return NOT_OUT;

	/* The hold of a finished job does not count again when a redrive puts the job in flight. */
	if (f.part != 0 && !asks)
		return g->keys != 0 && held_word(keys_of(g), HOLD_ORDER, id) & FINISHED ? NOT_OUT : AT_WORK;
	if (group == NULL || !pending_get(&StrmArena, &group->pending, id, &r))
		return tried ? WAITS : NOT_OUT;
	if (r.consumer != 0)
		return AT_WORK;
	if (f.part != 0)
		return WAITS;

	/* After a rewind, the older entries of its key come first again. */
	if (group_owes(&StrmArena, group, id) && sid_cmp(id, g->moved_to) > 0)
		return tried ? WAITS : NOT_OUT;

	/* Nothing waits for the retry of an entry that was trimmed or deleted. */
	return r.time != PENDING_NEVER && (asks || has_entry(g, id)) ? WAITS : NOT_OUT;
}

bool
job_is_out(const GroupShare *g, const StreamGroup *group, StreamId id)
{
	return standing(g, group, id, false) != NOT_OUT;
}

/* After so many of a key's holds, is first_at_work cheaper than walking over the rest? */
static bool
has_many_holds(const GroupShare *g, const StreamGroup *group, uint64 walked)
{
	return group != NULL &&
		walked > 2 + g->nflight + g->nfailed + group->pending.n - group->pending.released;
}

static bool
has_hold(const Key *k, StreamId id)
{
	return idtree_find(&StrmArena, &k->holds, id) != NULL;
}

/* The key's first AT_WORK hold from this id on.  If there is none, *first is unchanged. */
static bool
first_at_work(const GroupShare *g, const StreamGroup *group, const Key *k, StreamId from,
			  StreamId *first)
{
	const PendingFilter owned = {.owned = true, .owned_upto = PG_UINT64_MAX};
	uint64		left = group->pending.n - group->pending.released;
	bool		found = false;
	PendingWalk w;
	PendingRecord r;

	pending_walk(&w, &StrmArena, &group->pending, &owned, STREAMID_MIN);
	for (; !found && left > 0 && pending_walk_next(&w, &r); left--)
		found = sid_cmp(r.id, from) >= 0 && has_hold(k, r.id);
	if (found)
		*first = r.id;
	for (bool more = true; more && strm_flight_next(g, from, &from); more = sid_next(&from))
	{
		if (found && sid_cmp(from, *first) >= 0)
			break;
		if (has_hold(k, from) && standing(g, group, from, false) == AT_WORK)
		{
			*first = from;
			return true;
		}
	}
	return found;
}

/*
 * Of all that are out one is first, and that one never waits for another.  So a key cannot come to
 * a stop, however many were out when it was set or a job was redriven.
 */
bool
holds_block(const GroupShare *g, const StreamGroup *group, const Key *k, StreamId id, bool passed)
{
	StreamId	other = STREAMID_MIN;
	uint64		walked = 0;
	Standing	own;

	if (!passed && (k == NULL || k->holds.nkeys == 0))
		return false;
	own = standing(g, group, id, true);
	if (passed && own == NOT_OUT)
		return true;

	/* A job that waits does not go before an older undelivered one of its key. */
	if (own == NOT_OUT && group != NULL && group_owes(&StrmArena, group, id))
		own = WAITS;
	while (k != NULL && next_hold(k, &other))
	{
		int			cmp = sid_cmp(other, id);
		Standing	its = cmp != 0 ? standing(g, group, other, false) : NOT_OUT;

		if (its != NOT_OUT && (its < own || (its == own && cmp < 0)))
			return true;
		if (cmp >= 0 && own == AT_WORK)
			return false;
		if (cmp > 0 && own == WAITS && its == WAITS && !k->scattered)
			return false;
		if (cmp > 0 && own == WAITS && has_many_holds(g, group, ++walked))
			return first_at_work(g, group, k, other, &other);
	}
	return false;
}

bool
holds_leader(GroupShare *g, const StreamGroup *group, Key *k, Leader *leader, bool tidies)
{
	StreamId	id = STREAMID_MIN;
	Standing	best = NOT_OUT;
	uint64		walked = 0;

	while (best != AT_WORK && (best == NOT_OUT || k->scattered) && next_hold(k, &id))
	{
		Standing	its = standing(g, group, id, false);

		if (its == NOT_OUT && tidies)
			drop_hold(g, group, k, id);
		else if (its < best)
		{
			best = its;
			leader->id = id;
		}
		else if (best == WAITS && has_many_holds(g, group, ++walked))
		{
			if (first_at_work(g, group, k, id, &leader->id))
				best = AT_WORK;
			break;
		}
	}
	if (tidies && best != AT_WORK)
		k->scattered = false;
	leader->at_work = best == AT_WORK;
	return best != NOT_OUT;
}

/* --- tenants --- */

static bool
was_deleted(const GroupShare *g, StreamId id)
{
	const Stream *s = &STRM_PTR(SharedStream, g->stream)->stream;

	return keys_of(g)->holds_deleted && sid_cmp(id, s->shelf.trimmed) >= 0 &&
		!stream_remains(&StrmArena, s, id);
}

/*
 * A job keeps its slot for as long as it has an owner, who may still be at work, even if it is
 * trimmed.  Deleting it by id gives the job up.
 */
static bool
is_active(const GroupShare *g, const StreamGroup *group, StreamId id, Flight *f)
{
	PendingRecord r;

	(void) strm_flight_get(g, id, f);
	if (f->part != 0 && !f->aside)
		return true;

	/* A job that awaits a replay cannot time out, so it would cost its tenant every turn. */
	if (group != NULL && group->options.max_active_per_key == 0 &&
		group_owes(&StrmArena, group, id))
		return false;
	return group != NULL && pending_get(&StrmArena, &group->pending, id, &r) && r.consumer != 0 &&
		!was_deleted(g, id);
}

bool
job_is_active(const GroupShare *g, const StreamGroup *group, StreamId id)
{
	Flight		f;

	return is_active(g, group, id, &f);
}

/* A rollback looks for the tenant of a job in flight, so that hold stays. */
uint32
holds_load(GroupShare *g, const StreamGroup *group, Key *tenant, uint32 most, bool tidies)
{
	StreamId	id = STREAMID_MIN;
	uint32		load = 0;
	Flight		f;

	while (load < most && next_hold(tenant, &id))
		if (is_active(g, group, id, &f))
			load++;
		else if (tidies && f.part == 0)
			drop_hold(g, group, tenant, id);
	return load;
}

/* --- adding and dropping --- */

bool
holds_any(GroupShare *g, const StreamGroup *group, Key *k)
{
	Leader		leader;

	if (role_of(keys_of(g), k) == HOLD_ORDER)
		return holds_leader(g, group, k, &leader, true);
	(void) holds_load(g, group, k, 1, true);
	return k->holds.nkeys > 0;
}

bool
holds_add(GroupShare *g, const StreamGroup *group, Key *k, StreamId id, bool starts)
{
	KeyTable   *t = keys_of(g);
	HoldRole	role = role_of(t, k);
	Key		   *before = key_at(held_word(t, role, id) & ~FINISHED);
	StreamId	first = STREAMID_MIN;
	Leader		leader;
	bool		added;

	/* The id of an entry that was rolled back can be used again. */
	if (before != NULL && before != k)
	{
		drop_hold(g, group, before, id);
		key_wake(t, before);
	}
	if (role == HOLD_ORDER && starts && group != NULL && k->holds.nkeys > 0)
		(void) holds_leader(g, group, k, &leader, true);
	added = has_hold(k, id) || idtree_insert(&StrmArena, &k->holds, id, ARENA_SHRINK) != NULL;
	if (added && !idmap_set(&StrmArena, &t->held[role], id, key_handle(k), ARENA_SHRINK))
	{
		idtree_remove(&StrmArena, &k->holds, id);
		added = false;
	}
	if (role == HOLD_ORDER && k->holds.nkeys > 1)
		k->scattered |= !starts || (next_hold(k, &first) && sid_cmp(first, id) != 0);
	if (!added || (role == HOLD_ORDER && k->place != KEY_OUT) || (!starts && k->place == KEY_OUT))
		key_wake(t, k);
	return added;
}

static bool
has_expired(const GroupShare *g, const StreamGroup *group, HoldRole role, StreamId id)
{
	Flight		f;

	return role == HOLD_ORDER ? !job_is_out(g, group, id)
		: !is_active(g, group, id, &f) && f.part == 0;
}

static void
sweep_role(GroupShare *g, const StreamGroup *group, HoldRole role, uint64 needed)
{
	KeyTable   *t = keys_of(g);
	StreamId   *id = &t->swept[role];
	uint64_t	word;

	for (int n = 0; n < 2 * BATCH && t->held[role].nkeys > needed; n++)
		if (!sid_next(id) || !idmap_from(&StrmArena, &t->held[role], id, &word))
			*id = STREAMID_MIN;
		else if (has_expired(g, group, role, *id))
			drop_hold(g, group, key_at(word & ~FINISHED), *id);
}

void
holds_sweep(GroupShare *g, const StreamGroup *group)
{
	KeyTable   *t = keys_of(g);
	uint64		active = g->nflight + group->pending.n - group->pending.released;

	/* Keys that are idle or woken are about to lose theirs. */
	sweep_role(g, group, HOLD_ORDER, 2 * active + released_count(group) + g->nfailed + SPARE_HOLDS +
			   t->count[KEY_IDLE] + t->count[KEY_WOKEN]);
	sweep_role(g, group, HOLD_TENANT, active > 0 ? 2 * active + SPARE_HOLDS : 0);
}

void
holds_sweep_all(GroupShare *g, const StreamGroup *group)
{
	KeyTable   *t = keys_of(g);

	for (HoldRole role = 0; role < HOLD_ROLES; role++)
	{
		t->swept[role] = STREAMID_MIN;
		sweep_role(g, group, role, 0);
		if (t->held[role].nkeys == 0)
			idmap_clear(&StrmArena, &t->held[role]);
	}
}

/* --- what happens to held jobs --- */

static inline void
touch_key(KeyTable *t, Key *k)
{
	if (k->place != KEY_IN_TURN || k->hides)
		key_wake(t, k);
}

void
holds_touch(KeyTable *t, StreamId id, uint64 turn, bool finishes)
{
	for (HoldRole role = 0; role < HOLD_ROLES; role++)
	{
		uint64		word = held_word(t, role, id);
		Key		   *k = key_at(word & ~FINISHED);

		if (k == NULL)
			continue;
		if (turn != 0)
			k->turn = turn;
		if (finishes && role == HOLD_ORDER)
			(void) idmap_set(&StrmArena, &t->held[role], id, word | FINISHED, ARENA_SHRINK);
		touch_key(t, k);
	}
}

static const StreamGroup *
group_of(const GroupShare *g)
{
	const SharedStream *ss = STRM_PTR(SharedStream, g->stream);

	return group_find(&StrmArena, &ss->stream, g->name, g->name_len);
}

/* Every trim comes here with all ids below its bound, so it must not leave expired holds there. */
static void
touch_removed(GroupShare *g, const StreamGroup *group, StreamId lo, StreamId hi)
{
	KeyTable   *t = keys_of(g);
	int			touched = 0;

	if (sid_cmp(hi, t->removed_upto) > 0)
		t->removed_upto = hi;
	for (HoldRole role = 0; role < HOLD_ROLES; role++)
	{
		StreamId	id = lo;
		uint64_t	word;

		for (bool more = t->held[role].nkeys > 0;
			 more && idmap_from(&StrmArena, &t->held[role], &id, &word) && sid_cmp(id, hi) <= 0;
			 more = ++touched < TOUCHED_MAX && sid_next(&id))
		{
			touch_key(t, key_at(word & ~FINISHED));
			if (group != NULL && has_expired(g, group, role, id))
				drop_hold(g, group, key_at(word & ~FINISHED), id);
		}
	}
	if (touched >= TOUCHED_MAX)
		keys_stir(t);
	if (touched > 0)
		backlog_account_retries(g, group);
	if (!t->mixed || group == NULL)
		return;
	t->lost_heads |= group->missed != t->missed || group->uncounted ||
		group_owes(&StrmArena, group, hi);
	t->missed = group->missed;
}

void
holds_removed(GroupShare *g, StreamId lo, StreamId hi)
{
	if (g->keys != 0)
		touch_removed(g, group_of(g), lo, hi);
}

void
holds_deleting(GroupShare *g, const StreamGroup *group, const StreamDel *dels, uint32 n)
{
	KeyTable   *t = keys_of(g);

	for (uint32 i = 0; t != NULL && t->mixed && !t->lost_heads && i < n; i++)
	{
		bool		begins_run = (dels[i].flags & STREAM_DEL_FIRST) != 0 && i + 1 < n;
		StreamId	lo;
		StreamId	hi;

		t->lost_heads = group_owes_next(&StrmArena, group, dels[i].id, &lo, &hi) &&
			sid_cmp(lo, dels[i + begins_run].id) <= 0;
	}
}

void
holds_deleted(GroupShare *g, const StreamDel *dels, uint32 n)
{
	const StreamGroup *group = g->keys != 0 ? group_of(g) : NULL;

	for (uint32 i = 0; g->keys != 0 && i < n; i++)
	{
		keys_of(g)->holds_deleted |= (dels[i].flags & STREAM_DEL_KEEPREF) != 0;
		touch_removed(g, group, dels[i].id, dels[i].id);
	}
}

/* Records in this range may be out without a hold, which the next read or claim gives them. */
static void
lack_holds(KeyTable *t, StreamId lo, StreamId hi)
{
	if (sid_is_zero(t->unheld.hi))
		t->unheld = NO_IDS;
	range_include(&t->unheld, lo);
	range_include(&t->unheld, hi);
}

void
holds_passing(GroupShare *g, const StreamGroup *group, StreamId pos)
{
	StreamId	lo;
	StreamId	hi;

	if (g->keys != 0 && group_owes_next(&StrmArena, group, STREAMID_MIN, &lo, &hi) &&
		sid_cmp(lo, pos) <= 0)
		lack_holds(keys_of(g), lo, pos);
}

void
holds_applying(GroupShare *g, const StreamGroup *group, const Gop *op)
{
	KeyTable   *t = keys_of(g);
	const Consumer *consumer;

	if (t == NULL)
		return;
	if (gop_moves(op))
		holds_passing(g, group, op->pos);

	/* These change jobs without naming them.  A consumer that expires has none. */
	consumer = op->kind == GOP_DELCONSUMER
		? group_consumer(&StrmArena, group, op->consumer, op->consumer_len) : NULL;
	if (gop_moves(op) || (consumer != NULL && consumer->pending > 0))
		keys_stir(t);

	/* Otherwise strm_turns_applying has done this. */
	if (t->count[KEY_ASLEEP] > 0 && !takes_turns(&group->options))
		for (uint32 i = 0; i < op->nrecords; i++)
			holds_touch(t, gop_record(op, i).id, 0, false);
	if (op->kind != GOP_SET || op->has_consumer || group->options.order_key.len == 0)
		return;
	for (uint32 i = 0; i < op->nrecords; i++)
	{
		StreamId	id = gop_record(op, i).id;
		PendingRecord r;

		if (!pending_get(&StrmArena, &group->pending, id, &r) || r.time == PENDING_NEVER)
			lack_holds(t, id, id);
	}
}

void
holds_new_policy(GroupShare *g)
{
	due_drop(g);
	key_health_drop(g);
	g->key_stats = (KeyStats) {0};
	g->lacks_index = false;
}
