/*
 * wait_many.h
 *	  Waiting for many consumer groups on one connection.
 */
#ifndef STREAM_API_WAIT_MANY_H
#define STREAM_API_WAIT_MANY_H

#include "api/api.h"

typedef struct WaitedGroup
{
	GroupRef	group;
	NameArg		consumer;		/* is marked as seen; name NULL: none */
	bool		skip_suspects;
	bool		ready;			/* result: a read would deliver something, or fail */
} WaitedGroup;

/* Returns when a group is ready, at the timeout, or after api_wake with the token, unless 0. */
extern void api_wait_groups(WaitedGroup *groups, int n, uint64 token, const Blocking *blocking);

/* End the waits for this group that have the token.  Returns whether there was one. */
extern bool api_wake(GroupRef group, uint64 token);

#endif							/* STREAM_API_WAIT_MANY_H */
