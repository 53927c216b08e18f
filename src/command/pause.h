/*
 * pause.h
 *	  Pausing, resuming and limiting a consumer group.
 */
#ifndef STREAM_COMMAND_PAUSE_H
#define STREAM_COMMAND_PAUSE_H

#include "command/groups.h"

/* Waits only for a transaction that has altered the group or its stream.  42704. */
extern void strm_group_pause(GroupTarget *gt, bool paused);

/* The same for paused_until; 0 clears it. */
extern void strm_group_pause_until(GroupTarget *gt, uint64 time);

/* The same for the limits that are not negative, indexed by GroupLimit. */
extern void strm_group_limit(GroupTarget *gt, const int64 *values);

/* The same for max_deliveries, backoff and jitter. */
extern void strm_group_failures(GroupTarget *gt, const FailurePolicy *change);

#endif							/* STREAM_COMMAND_PAUSE_H */
