/*
 * choose.h
 *	  The steps of choose.c, for the walks that decide the order of entries themselves.
 *
 * All need the stream's lock, and none raises an error.  Where one says that the batch ends,
 * wants_more is false from then on.
 */
#ifndef STREAM_CHOOSE_H
#define STREAM_CHOOSE_H

#include "command/keywalk.h"
#include "shelf/away.h"

static inline bool
wants_more(const Collect *c)
{
	return !c->full && !c->again && chosen(c) < c->want && !away_missing();
}

/* The call delivers no more than it has chosen. */
static inline void
end_call(Collect *c)
{
	c->want = chosen(c);
	c->call->most = c->spec->given + c->call->given + chosen(c);
}

/* The next released record that is due, or the next that has timed out. */
typedef struct Released
{
	bool		has;
	SeenRecord	r;
	SeenWalk   *walk;
	bool		skips;			/* may use the index, for which: */
	uint32		blocked;		/* records found blocked since the last skip */
	LaneSet		closed;			/* lanes whose further records must wait */
} Released;

extern void first_timed_out(Collect *c, Released *next);

/* Move on to the next record.  skip_released also leaves out the rest of this one's lane. */
extern void next_released(Collect *c, Released *next);
extern void skip_released(Collect *c, Released *next, uint32 lane);

/* Choose among the released records up to this id.  False: the batch ends. */
extern bool choose_released(Collect *c, Released *next, StreamId upto);

typedef enum RecordCheck
{
	RECORD_PASSED,				/* not for this read, which may have parked or purged it */
	RECORD_FREE,				/* deliverable, unless its key stands against that */
	RECORD_ENDS_BATCH
} RecordCheck;

extern RecordCheck check_record(Collect *c, const SeenRecord *r);

/* Add a free record to the batch.  lane: -1 if it has no key.  False: the batch ends. */
extern bool take_record(Collect *c, const SeenRecord *r, int lane);

/* Choose a due record if it is free and its key allows.  False: the batch ends. */
extern bool choose_record(Collect *c, const SeenRecord *r);

/*
 * Choose a live, undelivered entry if it is free, as a run of its own.  False: the batch ends.
 * Unless the entries come in id order, sort_batch must follow.
 */
extern bool choose_item(Collect *c, const KeyItem *item, int lane);
extern void sort_batch(Collect *c);

/* A read through the index never visits gaps without entries, so it looks for a few to close. */
extern void close_empty_gaps(Collect *c, KeyWalk *w);

/* --- hastened.c --- */

/* Choose the records that xrun has moved ahead.  If there are any, the batch ends. */
extern void choose_hastened(Collect *c);

/* --- fairwalk.c --- */

/*
 * Choose released records, and entries up to c->covered, by turns or by priority.  False: nothing
 * was chosen, and the read is to go by id.
 */
extern bool choose_in_turns(Collect *c, Released *released);

/* --- quarantine.c --- */

extern bool is_quarantined(const Collect *c, uint32 lane);
extern bool any_quarantined(const Collect *c);

/* May the call deliver an entry of this lane beside those that it has chosen? */
extern bool may_join_batch(const Collect *c, uint32 lane);

/* The batch is complete: prepare for its rollback or commit. */
extern void mark_first_attempts(Collect *c);

/* The call has chosen an entry or record of this lane. */
static inline void
note_joined(Collect *c, uint32 lane)
{
	if (c->call->nlanes == 0)
		c->call->first_lane = lane;
	c->call->nlanes = c->call->nlanes == 2 || lane != c->call->first_lane ? 2 : 1;
}

/* --- breaker.c --- */

/* Set c->outage, in a group with backoff. */
extern void check_outage(Collect *c);

/* While the breaker is open: may a new entry of this lane start?  nlanes have entries waiting. */
extern bool lane_has_trial(Collect *c, uint32 lane, uint32 rolled_back, uint32 nlanes);
extern void note_lane_trial(Collect *c, uint32 lane);

/* Choose released records, the entries up to c->covered that have failed before, or trials. */
extern void choose_in_outage(Collect *c, Released *released);

/* The batch is complete: tell the breaker which entries it starts. */
extern void note_first_attempts(Collect *c);

#endif							/* STREAM_CHOOSE_H */
