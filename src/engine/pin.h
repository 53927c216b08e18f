/*
 * pin.h
 *	  Keeping retention from a job that was redriven in place.
 *
 * Such a job has its old id, so it is among the next entries that retention removes, and its dead
 * letter is gone.  A pin records where the stream ended at the redrive.  A trim stops at the job
 * unless it would also remove an entry appended then.  So the job is retained as long as a new one,
 * and a group that nobody reads cannot make the stream grow without bound.
 *
 * A pin belongs to a pending record, and ends when that is removed or parked.
 *
 * Locking: as said in group.h.
 */
#ifndef STREAM_PIN_H
#define STREAM_PIN_H

#include "group.h"
#include "stream.h"

/* The stream at the time of a redrive. */
typedef struct PinOrigin
{
	StreamId	last_id;
	uint64_t	entries_added;
	uint64_t	time;			/* ms, by the clock of automatic ids */
} PinOrigin;

typedef struct Pin
{
	IdNode		node;			/* key: the job's id */
	PinOrigin	origin;
} Pin;

/* What a trim would keep, if there were no pins. */
typedef struct TrimGoal
{
	uint64_t	maxlen;			/* 0: it goes by minid */
	StreamId	minid;
} TrimGoal;

/* Add or renew a pin.  ENG_NOTFOUND: the job is parked or not pending. */
extern EngStatus pin_set(Arena *a, Stream *s, StreamGroup *g, StreamId id, const PinOrigin *origin,
						 ArenaUse use);
extern void pin_remove(Arena *a, StreamGroup *g, StreamId id);

/* The group's first pin above the id, or NULL. */
static inline const Pin *
pin_after(const Arena *a, const StreamGroup *g, StreamId id)
{
	return (const Pin *) idtree_above(a, &g->pins, id);
}

/* False if no entry of the stream is pinned.  This is cheap enough for every append. */
static inline bool
stream_may_have_pins(const Stream *s)
{
	return !sid_is_zero(s->top_pin) && sid_cmp(s->top_pin, s->first_id) >= 0;
}

/*
 * The lowest id from `from` on at which a pin stops the trim, or STREAMID_MAX.  `header` includes
 * what the trimming transaction has appended.
 */
extern StreamId stream_first_pinned(const Arena *a, const Stream *s, const StreamHeader *header,
									TrimGoal goal, StreamId from);

/* NULL, or which invariant is broken. */
extern const char *pins_check(const Arena *a, const Stream *s, const StreamGroup *g);

#endif							/* STREAM_PIN_H */
