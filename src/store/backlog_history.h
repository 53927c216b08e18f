/*
 * backlog_history.h
 *	  The backlog of each group at the end of each minute, for stream.backlog.
 *
 * A backlog changes when a commit does, so the first commit of a minute records what the earlier
 * ones have left.  Nothing here is stored or can fail.
 */
#ifndef STREAM_STORE_BACKLOG_HISTORY_H
#define STREAM_STORE_BACKLOG_HISTORY_H

#include "store/store.h"

/* Waiting, active and retrying jobs; -1: not known.  Lock held. */
extern int64 backlog_jobs(const SharedStream *ss, const StreamGroup *group);

/* A commit is about to be applied.  Lock held exclusive. */
extern void backlog_history_record(SharedStream *ss);

#endif							/* STREAM_STORE_BACKLOG_HISTORY_H */
