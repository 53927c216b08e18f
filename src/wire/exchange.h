/*
 * exchange.h
 *	  Messages between the listener and a backend, on the backend's exchange socket.
 *
 * An exchange runs in a CALL stream.redis_serve().  It starts with EXCHANGE_CHECK, EXCHANGE_SERVE
 * or EXCHANGE_ROUND and finishes with EXCHANGE_END.  Other messages that reach a backend between
 * exchanges are stale and are skipped.  Both sides come from one build and run on one machine, so
 * structs travel as they are.
 *
 * If a backend fails, the listener must know whether commands may have run.  The first exchange of
 * a CALL has not started until EXCHANGE_STARTED.  That wakes the listener, so an exchange in a CALL
 * that continues counts as started at once, unless the backend says EXCHANGE_LEAVING.
 */
#ifndef STREAM_WIRE_EXCHANGE_H
#define STREAM_WIRE_EXCHANGE_H

#include "wire/client.h"
#include "wire/gate_wait.h"

/* Relative to the data directory.  Base backups omit this directory's contents. */
#define EXCHANGE_SOCKET_PATH	"pg_stat_tmp/stream_redis.sock"

/* The listener's startup options begin with this, then the client's transport and address. */
#define EXCHANGE_LOGIN_OPTION	"-c stream.redis_client="
#define EXCHANGE_LOGIN_TLS		"tls/"
#define EXCHANGE_LOGIN_PLAIN	"plain/"

/* The start of the error with which the login hook refuses a client. */
#define EXCHANGE_REFUSAL_PREFIX	"Redis client "

/* Precedes each doorbell (store/doorbell.h) that the supervisor reports to the listener. */
#define DOORBELL_MARK		'!'

#define EXCHANGE_PEER_MAX		80

typedef enum ExchangeMessage
{
	/* from the listener */
	EXCHANGE_CHECK,				/* ExchangeStart, then the password: is the role admitted? */
	EXCHANGE_SERVE,				/* ExchangeStart, then input; only its first unit may wait */
	EXCHANGE_ROUND,				/* ExchangeStart, then for each client a RoundInput and its input */
	EXCHANGE_CANCEL_WAIT,		/* after EXCHANGE_LOCK_WAIT: others need the backend, or its client
								 * left */

	/* from the backend */
	EXCHANGE_STARTED,			/* commands may run from now on, so no retry is possible */
	EXCHANGE_LEAVING,			/* it was terminated between exchanges */
	EXCHANGE_LOCK_WAIT,			/* a command is waiting for a lock */
	EXCHANGE_REPLY,				/* the replies for the exchange's next client, after the commit */
	EXCHANGE_END				/* ExchangeEnd, then what its outcome says */
} ExchangeMessage;

typedef struct ExchangeHeader
{
	uint32_t	type;
	uint32_t	length;			/* of the payload that follows */
} ExchangeHeader;

/* A digest of a role's OID and stored password.  A login is valid while it does not change. */
typedef struct RoleVersion
{
	uint8_t		bytes[32];
} RoleVersion;

typedef struct ExchangeStart
{
	/* If set, the backend was connected for this client, and completes its login. */
	bool		new_login;
	RoleVersion role_version;	/* otherwise, from an earlier login */
	bool		started;		/* it needs no EXCHANGE_STARTED */
	uint32_t	round_clients;
	bool		round_writes;	/* or it reads and delivers */
	uint32_t	singly;			/* with EXCHANGE_SERVE: so many bytes are left out of batches */
	uint64_t	gate;			/* it has been busy, and is awaited first; 0: none */
	int64_t		arrived;		/* unix_ms when the first command was read and could have run */
	int64_t		arrived_us;		/* the same by monotonic_us */
	ClientState client;
	ListenerInfo listener;
	char		peer[EXCHANGE_PEER_MAX];	/* address and port */
} ExchangeStart;

typedef struct RoundInput
{
	uint32_t	length;
	int32_t		protocol;
	bool		watch_refused;
} RoundInput;

typedef struct RoundAnswer
{
	uint32_t	answered;		/* bytes of the input */
	GateWait	wait;			/* if a busy gate has kept the client out */
} RoundAnswer;

typedef enum ExchangeOutcome
{
	EXCHANGE_ADMITTED,			/* the answer to EXCHANGE_CHECK */
	EXCHANGE_REFUSED,			/* the backend's role or the new login is not admitted */
	EXCHANGE_STALE,				/* the role version has changed */
	EXCHANGE_ANSWERED,			/* to EXCHANGE_ROUND; followed by a RoundAnswer for each
								 * EXCHANGE_REPLY */
	EXCHANGE_SERVED,			/* to EXCHANGE_SERVE */
	EXCHANGE_HAND_BACK,			/* the first command is the listener's */
	EXCHANGE_PARK,				/* followed by the queue key, and the read to repeat */
	EXCHANGE_CLOSE
} ExchangeOutcome;

typedef struct ExchangeEnd
{
	ExchangeOutcome outcome;
	RoleVersion role_version;
	int32_t		role_limit;		/* CONNECTION LIMIT of the role, or -1 */
	int32_t		database_limit;
	uint32_t	round_answers;	/* the clients after so many were not reached */
	bool		commit_failed;	/* so the clients' commands are to run alone */
	bool		on_standby;		/* which has no rounds */
	bool		call_continues; /* the next exchange needs no CALL */

	/* with EXCHANGE_SERVED */
	uint32_t	unanswered;		/* bytes at the end of the input */
	GateWait	wait;			/* of the first of those */

	/* with EXCHANGE_PARK */
	uint32_t	key_length;
	uint32_t	doorbells;		/* the key begins with so many, each a uint16_t */
	int64_t		due_in;			/* milliseconds until the read is repeated without a ring */
	int64_t		renew_in;		/* and until each reader has to repeat it */

	ClientState client;
} ExchangeEnd;

#endif							/* STREAM_WIRE_EXCHANGE_H */
