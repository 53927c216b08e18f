/*
 * progress.h
 *	  Reading what streams and groups have got done since startup (store/progress.h).
 */
#ifndef STREAM_VIEW_PROGRESS_H
#define STREAM_VIEW_PROGRESS_H

#include "view/jobs.h"

typedef struct ProgressView
{
	Progress	totals;			/* do not follow its handle */
	uint64		last_read;		/* by the server's clock; 0: never */
	uint64		last_received;
	uint64		last_missed;
	int			nminutes;
	GroupMinute minutes[MINUTES_KEPT + 1];
} ProgressView;

/* False: the group is gone or not committed. */
extern bool strm_progress_view(GroupTarget *gt, ProgressView *view);

/* Fills in up to MINUTES_KEPT + 1 slots, oldest first, and returns how many. */
extern int	strm_added_minutes(Target *t, StreamMinute *minutes);

/* The same for a group's backlog.  No minute up to now is left out.  0: the group is gone. */
extern int	strm_backlog_minutes(GroupTarget *gt, BacklogMinute *minutes);

/* May a job that is not in the stream be unfinished in this group under another id? */
extern bool strm_job_may_have_moved(GroupTarget *gt, StreamId id);

#endif							/* STREAM_VIEW_PROGRESS_H */
