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

/* The next released record that is due. */
typedef struct Released
{
	bool		has;
	SeenRecord	r;
	bool		skips;			/* may use the index, for which: */
	uint32		blocked;		/* records found blocked since the last skip */
	LaneSet		closed;			/* lanes whose further records must wait */
} Released;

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

/* --- breaker.c --- */

/* Set c->outage, in a group with backoff. */
extern void check_outage(Collect *c);

/* Choose released records, and the entries up to c->covered that have failed before. */
extern void choose_in_outage(Collect *c, Released *released);

/* The batch is complete: tell the breaker which entries it starts. */
extern void note_first_attempts(Collect *c);

#endif							/* STREAM_CHOOSE_H */
