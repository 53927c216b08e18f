/*
 * read_lock.c
 *	  Which predicate locks a scan or count needs under SERIALIZABLE.
 */
#include "postgres.h"

#include "view/read_lock.h"
#include "view/unseen.h"
#include "xact/predicate.h"

/* Finds the greatest settled id.  Returns false if the stream is missing, or that is forgotten. */
static bool
find_settled(Target t, Snapshot snap, StreamId *id)
{
	Unseen		unseen = {.may_forget = true};

	if (t.ss == NULL || !unseen_look(&t, &unseen, LW_SHARED, LOOK_ENTRIES, snap))
		return false;
	t.pend = pend_find(t.ss, t.id); /* a savepoint may have been rolled back */
	*id = view_cursor_hi(&t, &unseen, t.ss->stream.last_id);
	strm_unlock(t.ss);
	if (unseen.range != NULL)
		pfree(unseen.range);
	return true;
}

void
read_lock_extend(ReadLock *lock, const Target *t, Snapshot snap, StreamId id)
{
	StreamId	settled = STREAMID_MIN;
	bool		within = !lock->taken && find_settled(*t, snap, &settled) &&
		sid_cmp(id, settled) <= 0;

	predicate_lock((PredicateTarget) {t->db, t->name, t->len, t->ss, t->id},
				   within ? PREDICATE_REMOVALS : PREDICATE_ALL, snap);
	*lock = (ReadLock) {true, within ? settled : STREAMID_MAX};
}
