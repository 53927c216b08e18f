/*
 * unseen.c
 *	  The runs of ids that a snapshot does not see.
 *
 * They are copied out of the shared state under the stream's lock.  Where they
 * do not fit into the buffer, the lock is given up to make room.
 */
#include "postgres.h"

#include "utils/snapmgr.h"

#include "view/unseen.h"
#include "xact/pend.h"

static int
range_cmp(const void *a, const void *b)
{
	return sid_cmp(((const IdRange *) a)->lo, ((const IdRange *) b)->lo);
}

void
unseen_room(const Target *t, Unseen *u)
{
	if (u->n == UNSEEN_UNLOADED)
		strm_raise_unloaded(t);
	if (u->n == UNSEEN_FORGOTTEN)
		ereport(ERROR,
				(errcode(ERRCODE_SNAPSHOT_TOO_OLD),
				 errmsg("snapshot is too old to read stream \"%.*s\"", (int) t->len, t->name),
				 errdetail("More transactions have added entries since it was taken than are remembered."),
				 errhint("Repeat the read in a new transaction.")));
	u->cap = u->n * 2;
	u->range = u->range ? repalloc(u->range, u->cap * sizeof(IdRange))
		: palloc(u->cap * sizeof(IdRange));
}

bool
unseen_fill(const Target *t, Unseen *u, Snapshot snap)
{
	u->n = strm_recent_unseen(t->ss, snap, u->range, u->cap);
	return u->n >= 0 && u->n <= u->cap;
}

bool
unseen_lock(Target *t, Unseen *u, LWLockMode mode, Snapshot snap)
{
	while (strm_lock(t->ss, t->id, mode))
	{
		if (unseen_fill(t, u, snap))
			return true;
		strm_unlock(t->ss);
		unseen_room(t, u);
	}
	return false;
}

bool
unseen_look(Target *t, Unseen *u, LWLockMode mode, LookKind kind, Snapshot snap)
{
	if (!target_look(t, mode, kind, snap))
		return false;
	if (unseen_fill(t, u, snap))
		return true;
	strm_unlock(t->ss);
	unseen_room(t, u);
	return unseen_lock(t, u, mode, snap);
}

void
unseen_sort(Unseen *u)
{
	if (u->n > 1)
		qsort(u->range, u->n, sizeof(IdRange), range_cmp);
}

bool
unseen_has(const Unseen *u, StreamId id)
{
	int			lo = 0;
	int			hi = u->n;

	/* the last range that begins at or before id */
	while (lo < hi)
	{
		int			mid = (lo + hi) / 2;

		if (sid_cmp(u->range[mid].lo, id) <= 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo > 0 && sid_cmp(id, u->range[lo - 1].hi) <= 0;
}

StreamId
view_cursor_hi(Target *t, const Unseen *u, StreamId last_id)
{
	StreamId	stop;
	bool		limited = strm_horizon(t->ss, target_part(t), &stop);

	AssertLocked(t->ss);
	for (int i = 0; i < u->n; i++)
		if (!limited || sid_cmp(u->range[i].lo, stop) < 0)
		{
			stop = u->range[i].lo;
			limited = true;
		}
	if (!limited || sid_cmp(stop, last_id) > 0)
		return last_id;
	(void) sid_prev(&stop);
	return stop;
}
