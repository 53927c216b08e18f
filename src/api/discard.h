/*
 * discard.h
 *	  Discarding and replacing dead jobs, whether they are parked or dead letters.
 */
#ifndef STREAM_API_DISCARD_H
#define STREAM_API_DISCARD_H

#include "api/api.h"

/*
 * Takes the jobs' original ids and returns how many were discarded.  Needs UPDATE, and SELECT and
 * DELETE on the dead-letter queue.  42704; 22023 for the id of a dead letter itself.
 */
extern int64 api_discard(GroupRef group, const StreamIds *ids);

/*
 * Discard a job and append an entry.  Also needs SELECT and INSERT.  55000 if the job is not dead,
 * or if the stream has other groups and all_groups is not set.
 */
extern StreamId api_replace(GroupRef group, StreamId id, const StreamFields *fields,
							bool all_groups);

/* After a deletion that found nothing: a NOTICE if the stream is a dead-letter queue. */
extern void api_hint_discard(KeyArg key, const StreamIds *ids);

#endif							/* STREAM_API_DISCARD_H */
