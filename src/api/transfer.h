/*
 * transfer.h
 *	  DUMP, RESTORE and COPY: a stream as a whole, with its groups and pending entries.
 */
#ifndef STREAM_API_TRANSFER_H
#define STREAM_API_TRANSFER_H

#include "api/api.h"

/*
 * DUMP; needs SELECT.  version: of the Redis that is to read it, such as "7.0", or "valkey";
 * NULL: the latest.  Returns NULL if the stream is missing.  22023: unknown version; 54000: the
 * payload would exceed 1 GB.
 */
extern bytea *api_dump(KeyArg key, const char *version);

/*
 * RESTORE; needs the privilege to create streams, and ownership to replace one.  deadline: on
 * the clock of api/expiry.h; 0: none.  42710: the stream exists; 22P03: bad payload.
 */
extern void api_restore(KeyArg key, const char *payload, Size len, bool replace, int64 deadline);

/* COPY.  False: the source is missing or the target exists.  22023: they are the same. */
extern bool api_copy(KeyArg from, KeyArg to, bool replace);

#endif							/* STREAM_API_TRANSFER_H */
