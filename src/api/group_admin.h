/*
 * group_admin.h
 *	  XGROUP and group policies.  They need UPDATE; a missing stream is 42704.
 */
#ifndef STREAM_API_GROUP_ADMIN_H
#define STREAM_API_GROUP_ADMIN_H

#include "api/group_options.h"

typedef struct GroupOptions
{
	const StreamPos *pos;		/* NULL: the beginning */
	int64		entries_read;	/* -1: unknown */
	bool		mkstream;
	bool		in_order;
	bool		if_not_exists;
} GroupOptions;

/* False if the group exists and if_not_exists is set. */
extern bool api_group_create(GroupRef group, const GroupOptions *options);
extern void api_group_set(GroupRef group, PolicyChange change);
extern void api_group_setid(GroupRef group, StreamPos pos, int64 entries_read);

/* False if there was nothing to do. */
extern bool api_group_destroy(GroupRef group);
extern bool api_consumer_create(GroupRef group, NameArg consumer);

/* Returns how many entries it had pending. */
extern int64 api_consumer_delete(GroupRef group, NameArg consumer, bool release);

/* Delete a consumer at commit, without waiting for the others.  False: it has pending entries. */
extern bool api_consumer_leave_if_idle(GroupRef group, NameArg consumer);

/* Validated values for a PolicyChange. */
extern Backoff *api_backoff(const int64 *pauses, int npauses);
extern OrderKey *api_order_key(const char *option, const char *name, uint32 len);

#endif							/* STREAM_API_GROUP_ADMIN_H */
