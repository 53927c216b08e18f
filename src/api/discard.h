/*
 * discard.h
 *	  Discarding dead jobs, whether they are parked or dead letters.
 */
#ifndef STREAM_API_DISCARD_H
#define STREAM_API_DISCARD_H

#include "api/api.h"

/* Returns how many.  The group is open for writing; the ids are sorted, and at least one. */
extern int64 discard_dead(GroupTarget *gt, const StreamId *ids, int n);

/* After a call that found no job: report an id that a dead letter has in its own stream. */
extern void discard_report_letter_id(int elevel, GroupTarget *gt, const StreamId *ids, int n);

/* After a deletion that found nothing: a NOTICE if the stream is a dead-letter queue. */
extern void api_hint_discard(KeyArg key, const StreamIds *ids);

#endif							/* STREAM_API_DISCARD_H */
