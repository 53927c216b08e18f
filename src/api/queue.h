/*
 * queue.h
 *	  Declaring a job queue: a stream and a group with safe defaults.
 */
#ifndef STREAM_API_QUEUE_H
#define STREAM_API_QUEUE_H

#include "api/admin.h"
#include "api/group_admin.h"

/* The default dead-letter queue has the name of its stream, followed by this. */
#define DEAD_SUFFIX	"-dead"

typedef struct QueueOptions
{
	ConfigChange config;
	bool		configures;		/* config names an option */
	PolicyChange policy;
	bool		sets_policy;	/* policy names an option */
	const StreamPos *start;		/* of a new group; NULL: the beginning */
	bool		may_expire_consumers;	/* the caller may set consumer_ttl */
} QueueOptions;

/* True if the group is new.  A call that names no option and changes nothing needs only UPDATE. */
extern bool api_queue_declare(GroupRef group, const QueueOptions *options);

#endif							/* STREAM_API_QUEUE_H */
