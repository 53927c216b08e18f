/*
 * consumption.h
 *	  Following the rows of consuming calls through the executor.
 */
#ifndef STREAM_CONSUMPTION_H
#define STREAM_CONSUMPTION_H

#include "exec/position.h"

#define DEFAULT_BATCH	100

/* The planner cannot tell count => 100 from the default, so scan/count.c marks such a call. */
#define COUNT_WAS_GIVEN	COERCE_SQL_SYNTAX

typedef struct ConsumingCall
{
	FunctionCallInfo fcinfo;
	const char *command;		/* for messages */
	int64		count;			/* per stream; may be lowered to what the query can use */
	int64		most;			/* rows in all */
	bool		count_given;
	Position   *position;		/* set by consumption_begin; NULL: the rows cannot be followed */
} ConsumingCall;

/* Before the read.  Rejects a query that would lose or repeat rows (0A000, 40001). */
extern void consumption_begin(ConsumingCall *call);

/* After a read that has returned rows.  keys is NULL, or must last as long as the query. */
extern void consumption_follow(const ConsumingCall *call, Receipt *receipt, const KeyArg *keys);

extern void consumption_init(void);

#endif							/* STREAM_CONSUMPTION_H */
