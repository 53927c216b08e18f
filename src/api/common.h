/*
 * common.h
 *	  What the files of the command API share.  Not for front ends.
 */
#ifndef STREAM_API_COMMON_H
#define STREAM_API_COMMON_H

#include "api/api.h"

/* Run work(arg) with the privileges of a role, as a SECURITY DEFINER function does. */
extern void run_as(Oid role, void (*work) (void *arg), void *arg);

/*
 * Run work(arg) in a subtransaction that waits at most 100 ms for a lock.  Returns NULL, or
 * its error.  An error that concerns the whole transaction, such as a cancel, is raised.
 */
extern ErrorData *try_briefly(void (*work) (void *arg), void *arg);

/* Put what could not be done in front of the message of such an error. */
extern void error_prefix(ErrorData *error, const char *what);
extern void error_warn(const ErrorData *error);

/* Raise 55P03 instead of waiting for a transaction that holds the stream exclusively. */
extern void refuse_if_held(const Target *t);
pg_noreturn extern void raise_held(const Target *t);

/*
 * Open a stream by its number in stream.catalog, whatever this transaction or another has
 * renamed it to.  Checks no privilege, and the stream may be corrupt.  False: it was dropped.
 */
extern bool open_by_number(Db *db, int64 stored_id, Target *t);

/* delay.c: the idempotency key that a delayed entry's dedup_key stands for; false: none. */
extern bool idempotency_key_of(const char *dedup_key, IdmpKey *key);

#endif							/* STREAM_API_COMMON_H */
