/*
 * batch.h
 *	  Commands that share a transaction, and so a WAL flush: one client's pipeline, or a round of
 *	  several clients of one role.
 */
#ifndef STREAM_RESP_BATCH_H
#define STREAM_RESP_BATCH_H

#include "resp/command.h"

typedef enum BatchKind
{
	BATCH_PIPELINE,

	/* A commit that fails counts against the deliveries in it, so rounds keep them apart. */
	BATCH_WRITES,
	BATCH_READS
} BatchKind;

typedef struct BatchClient
{
	const char *input;
	int			length;
	int32		protocol;
	bool		watch_refused;

	/* results */
	int			answered;		/* bytes of the input; the next command has had no effect */
	int			output_end;		/* its replies follow the previous client's */
} BatchClient;

typedef struct BatchResult
{
	int			clients;		/* how many were reached, and have results */
	int			commands;
	ErrorData  *commit_error;	/* if set, those commands were rolled back and none is answered */
} BatchResult;

/* Could a pipeline that begins with this command be a batch? */
extern bool batch_may_begin(const RespCall *call);

/*
 * Run the clients' commands in order, commit, and leave the replies in the session's output.  Each
 * client gets as far as its first command that needs a transaction of its own, or would wait.
 * Raises no error.  No transaction may be open.
 */
extern BatchResult batch_run(RespSession *session, BatchKind kind, BatchClient *clients, int count);

#endif							/* STREAM_RESP_BATCH_H */
