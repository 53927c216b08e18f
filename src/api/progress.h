/*
 * progress.h
 *	  The rows of the views stream.progress, stream.throughput and stream.backlog.
 */
#ifndef STREAM_API_PROGRESS_H
#define STREAM_API_PROGRESS_H

#include "api/inspect.h"

typedef struct WorkCounts
{
	int64		finished;
	int64		failed;
	int64		dead;
	double		latency_ms;		/* the sum over the finished jobs */
} WorkCounts;

/* Times are 0 for never. */
typedef struct ProgressInfo
{
	GroupRef	group;
	WorkCounts	work;
	int64		failed_in_a_row;
	int64		recent_finished;	/* in the last five minutes and the current one */
	int64		recent_failed;
	TimestampTz last_read;
	TimestampTz last_received;
	TimestampTz last_finished;
	TimestampTz last_failed;
	TimestampTz last_missed;
} ProgressInfo;

typedef struct MinuteInfo
{
	GroupRef	group;			/* the group's name is NULL for a stream without groups */
	TimestampTz minute;
	int64		added;
	WorkCounts	work;
} MinuteInfo;

/* Called with no lock held; the arguments are valid during the call. */
typedef void (*ProgressEmit) (void *arg, const ProgressInfo *progress);
typedef void (*MinuteEmit) (void *arg, const MinuteInfo *minute);
typedef void (*BacklogEmit) (void *arg, GroupRef group, TimestampTz minute, int64 jobs);

/* The groups that api_each_group shows. */
extern void api_each_progress(const StreamNames *only, ProgressEmit emit, void *arg);
extern void api_each_minute(const StreamNames *only, MinuteEmit emit, void *arg);
extern void api_each_backlog(const StreamNames *only, BacklogEmit emit, void *arg);

#endif							/* STREAM_API_PROGRESS_H */
