/*
 * deadline.h
 *	  Setting a stream's deadline, and dropping streams that have expired.
 */
#ifndef STREAM_COMMAND_DEADLINE_H
#define STREAM_COMMAND_DEADLINE_H

#include "command/command.h"

/* As deadline_change.  False: the stream is missing, or a condition is not met. */
extern bool strm_set_deadline(Db *db, const char *name, uint32 len, uint64 at, int conditions);

/* The deadline as this transaction sees it.  False: the stream is gone. */
extern bool strm_get_deadline(const Target *t, uint64 *deadline);

/* create.c: free the name if its stream has expired.  Needs no privilege. */
extern bool strm_drop_expired(Db *db, const char *name, uint32 len);

/* The same without waiting.  If the stream is in use, the retention task is to try again. */
extern void strm_drop_expired_unused(const StreamRef *ref);

#endif							/* STREAM_COMMAND_DEADLINE_H */
