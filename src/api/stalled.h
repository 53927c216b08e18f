/*
 * stalled.h
 *	  The consumer groups whose waiting jobs do not move, and why.
 */
#ifndef STREAM_API_STALLED_H
#define STREAM_API_STALLED_H

#include "api/inspect.h"

typedef struct StallInfo
{
	GroupRef	group;
	const char *reason;
	const char *detail;
	int			pid;			/* 0: none */
	TimestampTz until;			/* 0: unknown */
	int64		oldest;			/* as in QueueInfo */
} StallInfo;

/* Called with no lock held; the arguments are valid during the call. */
typedef void (*StallEmit) (void *arg, const StallInfo *stall);

/* Each reason of one group, which api_each_group has opened.  handlers is from api_handlers. */
extern void api_group_stalls(GroupTarget *gt, List *handlers, StallEmit emit, void *arg);

/* Each reason of each group that api_each_group shows. */
extern void api_each_stall(const StreamNames *only, StallEmit emit, void *arg);

#endif							/* STREAM_API_STALLED_H */
