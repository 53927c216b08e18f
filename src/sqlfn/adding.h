/*
 * adding.h
 *	  What the long form of xadd_text shares with the functions that it stands for.
 */
#ifndef STREAM_SQLFN_ADDING_H
#define STREAM_SQLFN_ADDING_H

#include "api/delay.h"
#include "api/produce.h"
#include "types/packed.h"

/* --- xadd.c --- */

typedef void (*PutId) (void *arg, const StreamId *id);

/* Appends each element of a JSON array, and passes on its id.  False: the stream is missing. */
extern bool add_messages(AddBatch *batch, JsonSpan array, PutId put, void *arg);

/* --- delayed.c --- */

/* Returns the time, or raises an error if no id can have it. */
extern TimestampTz checked_due(TimestampTz due);

/* The options with which xcoalesce schedules. */
extern DelayOptions coalescing(const char *dedup_key, TimestampTz due);

#endif							/* STREAM_SQLFN_ADDING_H */
