/*
 * health.h
 *	  The rows of the view stream.health.
 */
#ifndef STREAM_API_HEALTH_H
#define STREAM_API_HEALTH_H

#include "api/inspect.h"

typedef struct HealthInfo
{
	GroupRef	group;			/* no group: about the whole stream; no key: about all */
	const char *status;
	const char *reason;			/* NULL: the queue is ok */
	const char *detail;			/* likewise */
	int64		age;			/* ms; -1: no job is due, or it is not known */
	int64		target;			/* -1: none */
} HealthInfo;

/* Called with no lock held; the arguments are valid during the call. */
typedef void (*HealthEmit) (void *arg, const HealthInfo *health);

/* The groups that api_each_group shows, and the streams or database that it cannot open. */
extern void api_each_health(const StreamNames *only, HealthEmit emit, void *arg);

/* As strm_held_for.  Needs SELECT; 42704. */
extern int64 api_held_for(GroupRef group, StreamId id);

/* As strm_lacks_token.  Needs SELECT; 42704. */
extern bool api_lacks_token(GroupRef group, StreamId id);

#endif							/* STREAM_API_HEALTH_H */
