/*
 * expiry.h
 *	  Streams that expire: EXPIRE and its relatives, PERSIST, TTL.
 *
 * Times are Unix milliseconds.  From its deadline on a stream is missing to every command; the
 * background worker drops it, or the next command that creates a stream of that name.
 */
#ifndef STREAM_API_EXPIRY_H
#define STREAM_API_EXPIRY_H

#include "api/api.h"
#include "engine/deadline.h"

/* Results of api_expire_time and api_ttl, as in Redis. */
#define TTL_NONE		(-1)
#define TTL_NO_STREAM	(-2)

/* The clock of deadlines.  Add a relative time to it. */
extern int64 api_expiry_clock(void);

/*
 * PEXPIREAT; needs ownership.  conditions: EXPIRE_NX, _XX, _GT, _LT or 0; 22023 if they conflict.
 * A time that has passed drops the stream.  False: it is missing, or a condition is not met.
 */
extern bool api_expire_at(KeyArg key, int64 at, int conditions);

/* PEXPIRE.  A positive ttl never drops the stream, so the call waits for no other producer. */
extern bool api_expire_in(KeyArg key, int64 ttl, int conditions);

/* PERSIST; needs ownership.  False: the stream is missing or has no deadline. */
extern bool api_persist(KeyArg key);

/* PEXPIRETIME and PTTL; they need any privilege. */
extern int64 api_expire_time(KeyArg key);
extern int64 api_ttl(KeyArg key);

/*
 * For transactions that write to several streams.  A write to a stream that is past its deadline
 * may wait, and replacing it holds its name, so two such transactions could deadlock.  To avoid
 * that, test each key, and commit before that write or after api_drop_if_expired.  The test raises
 * no error, and neither needs a privilege.
 */
extern bool api_past_deadline(KeyArg key);
extern bool api_drop_if_expired(KeyArg key);

/* For the worker: drop the expired streams that no transaction uses, without waiting. */
extern void api_drop_expired(const StreamRef *refs, int n);

#endif							/* STREAM_API_EXPIRY_H */
