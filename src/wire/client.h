/*
 * client.h
 *	  The state of a Redis client that travels between the listener and a backend.
 */
#ifndef STREAM_WIRE_CLIENT_H
#define STREAM_WIRE_CLIENT_H

#include <stdint.h>

#define CLIENT_NAME_MAX		255
#define BLOCK_FOREVER		INT64_MAX

/* A new client has an id, protocol 2, and zero elsewhere. */
typedef struct ClientState
{
	int64_t		id;
	int32_t		protocol;		/* 2 or 3 */
	int32_t		database;		/* index into stream.redis_database */

	/*
	 * Nonzero while the first command of the input is a blocked read: its deadline by
	 * monotonic_ms, or BLOCK_FOREVER.
	 */
	int64_t		block_deadline;

	/*
	 * The selected database does not admit the role, and the backend is connected to one that
	 * does.  Commands that involve streams must fail with NOPERM.
	 */
	bool		database_denied;

	/* Some clients ignore the reply to WATCH, so its refusal also fails their next EXEC. */
	bool		watch_refused;
	char		name[CLIENT_NAME_MAX + 1];
} ClientState;

/* What the listener contributes to INFO and CONFIG GET. */
typedef struct ListenerInfo
{
	int32_t		port;
	int32_t		databases;
	int32_t		connected_clients;
	int32_t		max_clients;
	int32_t		blocked_clients;	/* all of which are parked */
	int32_t		backends;
	int32_t		max_backends;
} ListenerInfo;

#endif							/* STREAM_WIRE_CLIENT_H */
