/*
 * backlog_history.h
 *	  The backlog of each group at the end of each minute, for stream.backlog.
 *
 * Between commits, a backlog changes only when a snooze ends.  So the minutes that have ended since
 * the last commit follow from the group as it stands, each at the time of its own end.  Readers
 * compute them, and the next commit records them first.  Nothing here is stored or can fail.
 */
#ifndef STREAM_STORE_BACKLOG_HISTORY_H
#define STREAM_STORE_BACKLOG_HISTORY_H

#include "store/store.h"

/* Fill in a slot for each minute up to now, at most MINUTES_KEPT + 1; returns how many. */
extern int	backlog_history_read(SharedStream *ss, const StreamGroup *group, BacklogMinute *out);

/* A commit is about to be applied.  Lock held exclusive. */
extern void backlog_history_record(SharedStream *ss);

#endif							/* STREAM_STORE_BACKLOG_HISTORY_H */
