/*
 * run.h
 *	  Adding several entries under consecutive ids.
 *
 * A run is the entries whose ids are reserved in one hold of the stream's lock.  No other
 * transaction's id lies between them, so they share their field names and are applied as whole
 * nodes.
 *
 * Ids are reserved only for entries that are already known.  With ids kept for a later call, a
 * transaction that has waited for a row lock could get a lower id than the one it waited for.
 */
#ifndef STREAM_COMMAND_RUN_H
#define STREAM_COMMAND_RUN_H

#include "command/command.h"

typedef struct NewEntry
{
	const uint8 *fields;
	const IdmpKey *pair;		/* its idempotency key, or NULL */
	StreamId	id;				/* result; for a duplicate, the id of the earlier entry */
	bool		repeated;		/* result: it is a duplicate */
} NewEntry;

/*
 * Adds the first entry as strm_add does with an automatic id, and as many of the next ones as can
 * follow it in a run.  Then it enforces retention.  Returns how many entries it has dealt with, or
 * 0 if the stream is missing and `make` is false.
 */
extern int	strm_add_run(Target *t, NewEntry *entries, int n, bool make);

#endif							/* STREAM_COMMAND_RUN_H */
