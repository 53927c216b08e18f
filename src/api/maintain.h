/*
 * maintain.h
 *	  Maintenance that does not wait for a producer or consumer to trigger it.
 */
#ifndef STREAM_API_MAINTAIN_H
#define STREAM_API_MAINTAIN_H

#include "api/api.h"
#include "store/preserve.h"

/*
 * Enforce the retention policy of every stream on which the caller has UPDATE.  A stream that
 * fails is skipped with a warning.
 */
extern void api_keep_limits(void);

/*
 * The same for one stream, by its number in stream.catalog.  Returns whether another transaction
 * should go on with it.  55P03 if it is held.
 */
extern bool api_expire(int64 stored_id);

/* Close one batch of that stream's empty gaps (command/gaps.h).  False: there were none.  55P03. */
extern bool api_close_gaps(int64 stored_id);

typedef struct TaskInfo
{
	Oid			dboid;
	const char *task;
	const char *state;
	int			pid;			/* 0: not running */
	TimestampTz due;			/* 0: it is not retried */
	uint64		late_ms;
	int			failures;
	const char *error;			/* NULL: none, or not for this role */
} TaskInfo;

/* The background tasks of this database; of all databases for members of pg_monitor. */
extern int	api_tasks(TaskInfo **tasks);

/* key.name is NULL if the problem concerns no single stream. */
typedef void (*ProblemReport) (void *arg, KeyArg key, const char *place, const char *problem);

/* Verify a stream, or with a NULL name all that the caller may read. */
extern void api_check(KeyArg key, ProblemReport report, void *arg);

/* Finish a committed prepared transaction (store/prepared.h).  The caller commits at once. */
extern void api_finish_prepared(uint64 serial);

/* The same for all that have committed and are not being finished. */
extern void api_finish_overdue(void (*next_transaction) (void));

#endif							/* STREAM_API_MAINTAIN_H */
