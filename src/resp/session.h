/*
 * session.h
 *	  One client during one turn: commands from its input buffer, replies into its output buffer.
 *
 * The turn loop owns the socket.  It appends what it reads to input, calls resp_session_run,
 * writes and resets output, and acts on the outcome.
 *
 * A session runs inside a non-atomic CALL.  Between these calls no transaction is open and the
 * session's memory context is current.  Errors of commands become replies.  Only FATAL, or a
 * failure to allocate the buffers, escapes.
 */
#ifndef STREAM_RESP_SESSION_H
#define STREAM_RESP_SESSION_H

#include "lib/stringinfo.h"

#include "wire/client.h"
#include "wire/resp.h"

/* After each of these, write the output first. */
typedef enum RespOutcome
{
	RESP_NEED_INPUT,			/* every complete command is answered */
	RESP_FLUSH,					/* more commands are ready: run again */

	/*
	 * The first command of the input is AUTH, HELLO with AUTH, SELECT, RESET or CLIENT UNBLOCK,
	 * outside MULTI.  The listener checks its arguments and replies.
	 */
	RESP_HAND_BACK,

	/*
	 * The first command of the input is a read with BLOCK that found nothing.  Each "$" has been
	 * resolved in the input, and client.block_deadline and queue_key are set.  Either call
	 * resp_session_wait, or, if will_park was set, park the client.  A later resp_session_run
	 * reads again, and answers if there are entries or the deadline has passed.
	 */
	RESP_BLOCKED,
	RESP_CLOSE					/* QUIT, a protocol error, or a client lost while waiting */
} RespOutcome;

typedef struct RespSession
{
	ClientState client;
	ListenerInfo listener;
	StringInfoData input;		/* input.cursor is the start of the first unanswered command */
	StringInfoData output;

	/* Equal for blocked reads of the same streams, group and positions; begins with doorbells. */
	StringInfoData queue_key;
	int			doorbells;
	bool		will_park;		/* for the turn loop to set: a read arms its doorbells first */
	int64		due_in;			/* then: milliseconds until it may find entries without a ring */
	bool		met_lock;		/* the blocked read has skipped a locked stream or group */

	void		(*refresh_listener) (struct RespSession *session);	/* for INFO; may be NULL */
	const char *close_reason;	/* with RESP_CLOSE, if the client has not asked for it */
	int64		first_arrived;	/* unix_ms when the listener read the first command; or 0 */
	int64		first_arrived_us;	/* then: the same by monotonic_us */
	bool		name_changed;	/* client.name did; for the turn loop to clear */
	struct RespProgress *progress;	/* private */
} RespSession;

/* How a blocked read waits in the backend. */
typedef struct RespWait
{
	pgsocket	client_socket;	/* if the peer closes it: RESP_CLOSE, and nothing is delivered */
	pgsocket	control_socket; /* if it is readable: RESP_BLOCKED; may be PGINVALID_SOCKET */

	/* Called in a transaction after each wake-up, and every second.  If false: RESP_BLOCKED. */
	bool		(*still_admitted) (void);
} RespWait;

/*
 * Allocate a zeroed session with empty buffers in the current memory context, which must outlive
 * transactions, and commit the transaction of the CALL.
 */
extern RespSession *resp_session_begin(void);

/* Act on a pending reload, as the server does between statements. */
extern void resp_reload_settings(void);

/* Run commands.  May move the input's unanswered bytes to its start. */
extern RespOutcome resp_session_run(RespSession *session);

/* After RESP_BLOCKED: sleep until the read is answered, which gives RESP_FLUSH. */
extern RespOutcome resp_session_wait(RespSession *session, const RespWait *wait);

/* Inside MULTI a turn cannot end, since the queued commands are held by the session. */
extern bool resp_session_in_multi(const RespSession *session);

#endif							/* STREAM_RESP_SESSION_H */
