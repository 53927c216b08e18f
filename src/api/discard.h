/*
 * discard.h
 *	  Discarding dead jobs, whether they are parked or dead letters.
 */
#ifndef STREAM_API_DISCARD_H
#define STREAM_API_DISCARD_H

#include "api/api.h"

/*
 * Takes the jobs' original ids and returns how many were discarded.  Needs UPDATE, and SELECT and
 * DELETE on the dead-letter queue.  42704; 22023 for the id of a dead letter itself.
 */
extern int64 api_discard(GroupRef group, const StreamIds *ids);

/* The same in a group that is open for writing.  The ids are sorted, and there is at least one. */
extern int64 discard_dead(GroupTarget *gt, const StreamId *ids, int n);

/* After a deletion that found nothing: a NOTICE if the stream is a dead-letter queue. */
extern void api_hint_discard(KeyArg key, const StreamIds *ids);

#endif							/* STREAM_API_DISCARD_H */
