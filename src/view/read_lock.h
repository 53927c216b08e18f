/*
 * read_lock.h
 *	  Which predicate locks a scan or count needs under SERIALIZABLE (xact/predicate.c).
 *
 * An id is settled if the snapshot sees every append up to it, and no later one can land there.
 * A read that stays among the settled ids conflicts only with removals, so paging through a backlog
 * does not conflict with its producers.
 */
#ifndef STREAM_READ_LOCK_H
#define STREAM_READ_LOCK_H

#include "access/xact.h"

#include "view/view.h"

/* All zero at first.  It serves one opened target. */
typedef struct ReadLock
{
	bool		taken;
	StreamId	covered;		/* reading up to this id needs no further lock */
} ReadLock;

extern void read_lock_extend(ReadLock *lock, const Target *t, Snapshot snap, StreamId id);

/*
 * Says that the result depends on the entries up to `id`.  The first call must come before the
 * read; later ones may follow it.  The target's stream may be missing.  40001.  No lock held.
 */
static pg_attribute_always_inline void
read_lock_upto(ReadLock *lock, const Target *t, Snapshot snap, StreamId id)
{
	if (unlikely(IsolationIsSerializable()) && (!lock->taken || sid_cmp(id, lock->covered) > 0))
		read_lock_extend(lock, t, snap, id);
}

#endif							/* STREAM_READ_LOCK_H */
