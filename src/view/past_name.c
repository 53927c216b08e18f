/*
 * past_name.c
 *	  Which stream a name means for a snapshot, after others have created, renamed or dropped one.
 *
 * Shared memory tells cheaply that nothing has happened to a name since the snapshot.  Otherwise
 * stream.catalog decides.  A name or stream that the transaction has changed means the present one.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "load/as_of.h"
#include "standby/standby.h"
#include "store/deadline.h"
#include "view/past.h"
#include "view/rebuilt.h"
#include "xact/pend.h"
#include "xact/permission.h"

typedef enum NameFate
{
	NAME_SAME,					/* the snapshot has what was found, be it nothing */
	NAME_UNUSED,				/* it has no such stream */
	NAME_LOST					/* it has another */
} NameFate;

/* A standby's memory knows nothing of a stream that has come and gone between two passes. */
static bool
may_have_lost_name(const Target *t, Snapshot snap)
{
	return (snap->takenDuringRecovery && !standby_is_at(t->db, snap)) ||
		strm_registry_has_changed(t->db, t->name, t->len, snap);
}

static NameFate
fate_of(const Target *t, Snapshot snap, bool found, SeenStream *seen)
{
	if (found && (t->named_xid == 0 || strm_sees_applied(snap, t->named_xid, 0)))
		return NAME_SAME;
	if (t->ours || (found && t->pend != NULL && !pend_is_empty(t->pend)))
		return NAME_SAME;

	/* The catalog has no index on names, so its scan comes last. */
	if ((found || t->expired) && as_of_find(snap, t->stored_id, t->name, t->len, seen))
		return NAME_SAME;
	if (may_have_lost_name(t, snap) && as_of_find(snap, 0, t->name, t->len, seen))
		return NAME_LOST;
	return found ? NAME_UNUSED : NAME_SAME;
}

bool
past_name_is_lost(const Target *t, Snapshot snap, bool found)
{
	SeenStream	seen;

	return fate_of(t, snap, found, &seen) == NAME_LOST;
}

/* Makes the target the stream with its number, unless that was dropped. */
static bool
find_renamed(Target *t, Snapshot snap)
{
	StreamRef  *refs;
	int64		next;
	int			n = strm_registry_all(t->db, &refs, &next);
	bool		live = false;

	for (int i = 0; i < n && !live; i++)
	{
		if (!strm_lock(refs[i].ss, refs[i].id, LW_SHARED))
			continue;
		live = refs[i].ss->stored_id == t->stored_id;
		strm_unlock(refs[i].ss);
		t->ss = refs[i].ss;
		t->id = refs[i].id;
	}
	if (refs != NULL)
		pfree(refs);
	while (live && target_look(t, LW_SHARED, LOOK_ENTRIES, snap))
	{
		bool		fits = strm_rights_copy(t->ss, t->rights);

		live = t->ss->state == SS_LIVE;
		t->corrupt = t->ss->broken;
		t->expired = strm_has_expired(t->ss);
		strm_unlock(t->ss);
		if (fits)
			return live;
		strm_rights_room(t->rights, t->rights->n);
	}
	return false;
}

/* As for any stream, the clock decides.  Otherwise the drop would bring an expired stream back. */
static bool
had_expired(const Target *t, Snapshot snap)
{
	SharedStream *ss = rebuilt_stream(t, snap);
	bool		expired;

	LWLockAcquire(&ss->lock, LW_SHARED);
	expired = strm_deadline_passed(ss);
	LWLockRelease(&ss->lock);
	return expired;
}

/* As on a table, the present privileges count.  A dropped stream has only the snapshot's. */
static pg_noinline bool
open_lost(Target *t, Snapshot snap, const SeenStream *seen)
{
	bool		live;

	t->stored_id = seen->stored_id;
	live = find_renamed(t, snap);
	if (!live)
	{
		t->ss = &StrmRegistry->vacant;
		t->id = -seen->stored_id;
		t->corrupt = false;
		t->expired = had_expired(t, snap);
		as_of_rights(snap, seen, t->rights);
	}
	if (t->expired)
		return false;
	if (t->corrupt)
		strm_raise_broken(t->stored_id);
	t->pend = pend_find(t->ss, t->id);
	if (t->pend != NULL)
		pend_rights(t->pend, t->rights);
	t->owner = t->rights->owner;
	if (!strm_allowed(GetUserId(), t->rights, t->need))
		strm_raise_denied(t->name, t->len, t->need);
	return true;
}

bool
past_open(Target *t, Snapshot snap, bool found)
{
	SeenStream	seen;
	NameFate	fate = fate_of(t, snap, found, &seen);

	if (fate == NAME_SAME)
		return found;
	if (fate == NAME_LOST && open_lost(t, snap, &seen))
		return true;
	t->ss = NULL;
	t->pend = NULL;
	return false;
}
