/*
 * jobs.h
 *	  Consumer groups seen as job queues.
 */
#ifndef STREAM_API_JOBS_H
#define STREAM_API_JOBS_H

#include "api/inspect.h"
#include "view/jobs.h"

typedef struct QueueInfo
{
	GroupRef	group;
	int64		stream_id;		/* in stream.catalog */
	JobCounts	counts;			/* without dead letters */
	bool		waiting_known;	/* false if the stream is damaged */
	int64		oldest;			/* age; -1: no job */
	bool		paused;
} QueueInfo;

typedef struct JobInfo
{
	NameArg		grp;			/* set by api_job only */
	JobState	state;
	StreamId	id;
	const StreamFields *fields; /* NULL: the entry was deleted */
	int64		deliveries;
	NameArg		consumer;		/* name NULL: none, or unknown */
	TimestampTz due;			/* end of the backoff or visibility timeout; 0: none */
	KeyArg		error;			/* name NULL: none */
} JobInfo;

/* Called with no lock held; the arguments are valid during the call. */
typedef void (*QueueEmit) (void *arg, const QueueInfo *queue);
typedef void (*JobEmit) (void *arg, const JobInfo *job);

/* The groups that api_each_group shows. */
extern void api_each_queue(const StreamNames *only, QueueEmit emit, void *arg);

/* Counts by group of each dead-letter queue that a statement has read, allocated in the context. */
typedef struct LetterCounts LetterCounts;
extern LetterCounts *api_letter_counts(MemoryContext context);

/* Columns of views; -1 if the group is missing or hidden from the caller. */
extern int64 api_dead_letter_count(GroupRef group, LetterCounts *counts);
extern int64 api_consumer_ttl(GroupRef group);

/* The default of xjobs; see scan/jobs_scope.c.  A list that it cuts short gets a NOTICE. */
#define JOBS_DEFAULT_COUNT	100

#define JOB_BIT(state)		(1U << (state))

/*
 * Up to `count` jobs of each state whose bit is set in `states`.  Needs SELECT, for JOB_DEAD
 * also on the dead-letter stream.  42704.
 */
extern void api_jobs(GroupRef group, uint32 states, OptInt count, JobEmit emit, void *arg);

/* The same for one state and a range, in id order.  Jobs with the same id stay on one page. */
extern void api_jobs_range(GroupRef group, JobState state, JobRange range, OptInt count,
						   JobEmit emit, void *arg);

/* One job of each group of the stream. */
extern void api_job(KeyArg key, StreamId id, JobEmit emit, void *arg);

#endif							/* STREAM_API_JOBS_H */
