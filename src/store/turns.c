/*
 * turns.c
 *	  Which snapshots may start a released job, or the next job of a key or with max_active 1.
 *
 * A job that runs after another must see what that one wrote.  Shared memory says that a key is
 * free as soon as the commit is applied, which can be later than the reader's snapshot.  So:
 *
 *	1. A commit that ends a job leaves its xid in the keys that the job holds.
 *	2. A read skips a key unless its snapshot sees that xid.
 *
 * One xid is enough.  The key's next job started only under a snapshot that saw the previous
 * commit, so a snapshot that sees the last commit sees all.  Between a startup or a new key and
 * the first read the holds are unknown, and GroupShare.turn stands for all keys.  KeyTable.floor
 * stands for those that have been freed.
 *
 * A job that was released or redriven must likewise see what that commit wrote.  Its record has no
 * room for an xid, so the group keeps those of its latest such commits, each with a range of ids.
 * The oldest also stands for all before it.  Too wide a range only delays a job.
 * A commit that creates, rewinds or resumes the group, or renames its stream, concerns all jobs,
 * and sets GroupShare.turn.
 *
 * Locking: the stream's, as for all of part.h.
 */
#include "postgres.h"

#include "store/due.h"
#include "store/holds.h"

#define ALL_IDS			((IdRange) {STREAMID_MIN, STREAMID_MAX})

#define AssertShareLocked(g)			AssertLocked(STRM_PTR(SharedStream, (g)->stream))
#define AssertShareLockedExclusive(g)	AssertLockedExclusive(STRM_PTR(SharedStream, (g)->stream))

/* --- commits --- */

static bool
is_owned(const StreamGroup *group, StreamId id)
{
	PendingRecord r;

	return pending_get(&StrmArena, &group->pending, id, &r) && r.consumer != 0;
}

/* Is it unknown which key a job of this group has? */
static bool
holds_are_unknown(const GroupShare *g, const StreamGroup *group)
{
	return (group->options.order_key.len > 0 || group->options.max_active_per_key == 1) &&
		keys_known(g, &group->options) == NULL;
}

void
strm_turns_applying(GroupShare *g, const StreamGroup *group, const Gop *op, TransactionId xid)
{
	bool		finishes = op->kind == GOP_ACK ||
		(op->kind == GOP_DELIVER && (op->flags & (GOP_NOACK | GOP_KEEP)) == GOP_NOACK);
	uint64		full = strm_full_xid(xid);

	AssertShareLockedExclusive(g);
	StrmAssert(TransactionIdIsNormal(xid));

	/* A claim, which is also how a lease is extended, ends no job. */
	if (op->kind == GOP_SET && op->has_consumer)
		return;
	if (holds_are_unknown(g, group))
		g->turn = full;
	for (uint32 i = 0; i < op->nrecords; i++)
	{
		StreamId	id = gop_record(op, i).id;

		if (g->keys != 0)
			holds_touch(keys_of(g), id, full, finishes);
		if (group->options.max_active == 1 && (op->has_consumer || is_owned(group, id)))
			g->turn = full;
	}
}

void
strm_turns_deleting(SharedStream *ss, const StreamDel *dels, uint32 n, TransactionId xid)
{
	uint64		full = strm_full_xid(xid);

	AssertLockedExclusive(ss);
	for (EngHandle h = ss->shares; h != 0; h = STRM_PTR(GroupShare, h)->next)
	{
		GroupShare *g = STRM_PTR(GroupShare, h);
		StreamGroup *group = group_find(&StrmArena, &ss->stream, g->name, g->name_len);

		if (group != NULL)
			holds_deleting(g, group, dels, n);
		for (uint32 i = 0; group != NULL && takes_turns(&group->options) && i < n; i++)
		{
			if (!job_is_out(g, group, dels[i].id))
				continue;
			if (g->keys != 0)
				holds_touch(keys_of(g), dels[i].id, full, false);
			if (holds_are_unknown(g, group) ||
				(group->options.max_active == 1 && is_owned(group, dels[i].id)))
				g->turn = full;
		}
	}
}

/* The range of the commit's releases. */
static IdRange *
released_by(GroupShare *g, uint64 xid)
{
	Release    *latest = g->releases;
	bool		drops = latest[RELEASES - 1].xid != 0;

	if (latest->xid == xid)
		return &latest->ids;
	memmove(latest + 1, latest, (RELEASES - 1) * sizeof(Release));
	*latest = (Release) {xid, NO_IDS};
	if (drops)
		latest[RELEASES - 1].ids = ALL_IDS;
	return &latest->ids;
}

/* May the operation make any of the group's jobs deliverable? */
static bool
opens_group(const StreamGroup *group, const Gop *op)
{
	if (op->kind == GOP_POLICY || op->kind == GOP_PAUSE || op->kind == GOP_PAUSE_UNTIL)
		return group != NULL && (group->options.paused || group->options.paused_until != 0);
	return op->kind == GOP_CREATE || op->kind == GOP_SETID;
}

/* May the operation release any of the jobs that consumers hold? */
static bool
releases_held(const StreamGroup *group, const Gop *op)
{
	if (op->kind == GOP_POLICY)
		return group != NULL && op->retry != 0 && (group->retry == 0 || op->retry < group->retry);
	return op->kind == GOP_DELCONSUMER && (op->flags & GOP_RELEASE) != 0;
}

void
strm_release_applying(GroupShare *g, const StreamGroup *group, const Gop *op, TransactionId xid)
{
	AssertShareLockedExclusive(g);
	if (opens_group(group, op))
		g->turn = strm_full_xid(xid);
	else if (releases_held(group, op))
		*released_by(g, strm_full_xid(xid)) = ALL_IDS;
	else if (op->kind == GOP_SET && !op->has_consumer)
	{
		IdRange    *ids = released_by(g, strm_full_xid(xid));

		for (uint32 i = 0; i < op->nrecords; i++)
			range_include(ids, gop_record(op, i).id);
	}
}

void
strm_turns_renaming(SharedStream *ss, TransactionId xid)
{
	const StreamGroup *group = group_after(&StrmArena, &ss->stream, NULL, 0);

	AssertLockedExclusive(ss);
	while (group != NULL)
	{
		GroupShare *g = strm_share(ss, group->name, group->name_len, true);

		if (g != NULL)
			g->turn = strm_full_xid(xid);
		group = group_after(&StrmArena, &ss->stream, group->name, group->name_len);
	}
}

/* --- reads --- */

/* The xid may be of any age, so it is compared with its epoch first. */
static bool
sees_commit(uint64 xid, Snapshot snap)
{
	return xid == 0 || xid < strm_full_xid(snap->xmin) || strm_xid_seen((TransactionId) xid, snap);
}

bool
strm_group_turn_is_seen(const GroupShare *g, Snapshot snap)
{
	uint64		floor = g->keys != 0 ? keys_of(g)->floor : 0;

	AssertShareLocked(g);
	return sees_commit(g->turn, snap) && (floor == 0 || strm_full_xid(snap->xmax) > floor);
}

bool
strm_key_turn_is_seen(const Key *k, Snapshot snap)
{
	return k == NULL || sees_commit(k->turn, snap);
}

bool
strm_release_is_seen(const GroupShare *g, StreamId id, Snapshot snap)
{
	AssertShareLocked(g);
	for (const Release *r = g->releases; r < g->releases + RELEASES && r->xid != 0; r++)
		if (sid_cmp(id, r->ids.lo) >= 0 && sid_cmp(id, r->ids.hi) <= 0 &&
			!sees_commit(r->xid, snap))
			return false;
	return true;
}
