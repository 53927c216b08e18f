/*
 * api.h
 *	  The command API: one function per command, shared by all front ends.
 *
 * This layer owns validation, privileges, defaults, missing streams and blocking.
 * Front ends own syntax, NULLs, result formats and transactions.
 *
 * A call needs a transaction and an active snapshot.  It raises errors with
 * ereport and allocates its results in the current memory context.
 */
#ifndef STREAM_API_H
#define STREAM_API_H

#include "command/command.h"
#include "types/streamfields.h"

/* The name of a stream; not zero-terminated. */
typedef struct KeyArg
{
	const char *name;
	uint32		len;
} KeyArg;

/* Add an entry, then trim if asked to (xadd.c).  False: the stream is missing
 * and not to be made.  *repeated: pair was there, nothing was added or
 * trimmed. */
extern bool add_entry(Db *db, KeyArg key, bool mkstream, const StreamPos *pos, const uint8 *fields,
					  const IdmpKey *pair, const TrimSpec *trim, StreamId *id, bool *repeated);

/* stream_rows.c: the live streams for which the caller has the privileges
 * `need` (PRIV_SELECT: or is a member of pg_monitor), by name; palloc'd.
 * until: as in strm_look. */
extern int	streams_allowed(Db *db, uint32 need, TimestampTz until, KeyArg **keys);

/* How long a view waits for commits, in all. */
#define VIEW_WAIT_MS	100
extern TimestampTz view_deadline(void);

#endif							/* STREAM_API_H */
