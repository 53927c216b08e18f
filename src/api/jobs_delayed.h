/*
 * jobs_delayed.h
 *	  The delayed entries of one stream, as jobs.
 */
#ifndef STREAM_API_JOBS_DELAYED_H
#define STREAM_API_JOBS_DELAYED_H

#include "utils/relcache.h"

#include "api/jobs.h"

/* Raise 42501 unless the caller may read the view stream.delayed. */
extern void delayed_check_view(void);

/*
 * Emit up to `count` jobs and return how many: those of the range in id order, or if it is NULL,
 * those that are due after the job `after` (NULL: all) in that order.  The caller has checked its
 * privileges.
 */
extern int64 delayed_jobs(const Target *t, const JobRange *range, const JobInfo *after,
						  int64 count, JobEmit emit, void *arg);

/* The number of delayed entries of a stream, by its number in stream.catalog. */
extern int64 delayed_count(int64 stream_id);

/*
 * Run `work` as the owner of stream.delay, and keep the planner from scanning the table in full.
 * Its statistics are often those of a drained queue: many pages and no rows.
 */
extern void query_delay_table(Relation rel, void (*work) (void *arg), void *arg);

#endif							/* STREAM_API_JOBS_DELAYED_H */
