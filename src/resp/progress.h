/*
 * progress.h
 *	  The private state of a session, shared by session.c, multi.c and block.c.
 */
#ifndef STREAM_RESP_PROGRESS_H
#define STREAM_RESP_PROGRESS_H

#include "api/side_keys.h"
#include "resp/command.h"

typedef struct Multi
{
	bool		open;
	bool		refused;		/* a command could not be queued, so EXEC fails */
	bool		repeatable;		/* a rollback of the queued commands leaves no trace */
	int			count;
	StringInfoData queue;		/* the commands as they were sent */
	SideKeySet	side_keys;		/* that the commands change */
} Multi;

/* One attempt at the first unanswered command, or at the batch that it begins. */
typedef struct Attempt
{
	RespCall	call;
	int			end;			/* input offset after what it answers */
	int			output_start;
	bool		batched;
} Attempt;

typedef struct RespProgress
{
	MemoryContext session_context;
	MemoryContext command_context;	/* reset before each attempt */
	RespParser	parser;			/* of the first unanswered command */
	Attempt		attempt;
	int			unbatched;		/* this many commands are repeated singly after a failed commit */
	bool		retried;		/* the first command has had a transient error */
	bool		in_steps;		/* it is repeated with RespCall.in_steps */
	Multi		multi;
	const RespWait *wait;		/* within resp_session_wait */
	RespOutcome interruption;	/* why the wait was abandoned; RESP_NEED_INPUT: it was not */
} RespProgress;

/* multi.c: queue the command, whose bytes these are, or raise why not. */
extern void multi_queue(RespCall *call, const char *bytes, int len);
extern void multi_end(RespSession *session);

/* block.c: how reads sleep within resp_session_wait. */
extern const Blocking *block_waiting(RespSession *session);

#endif							/* STREAM_RESP_PROGRESS_H */
