/*
 * deadline.h
 *	  Whether a stream has expired.
 *
 * A transaction that began to change a stream before its deadline keeps it alive until it ends,
 * because it may yet commit a later deadline.  Other writers wait for it.  So once a stream has
 * expired it stays expired, although it is only dropped later.
 *
 * Deadlines are times of the server's clock: strm_now_ms stays ahead after that is set back.
 *
 * These functions need the stream's lock.
 */
#ifndef STREAM_STORE_DEADLINE_H
#define STREAM_STORE_DEADLINE_H

#include "store/preserve.h"
#include "store/store.h"

/* A corrupt stream may have missed a later deadline, so it never expires. */
static inline bool
strm_deadline_passed(const SharedStream *ss)
{
	AssertLocked(ss);
	return ss->stream.deadline != 0 && !ss->broken && !strm_preserve &&
		ss->stream.deadline < strm_server_ms();
}

/* A transaction that keeps the stream alive, to wait for; InvalidTransactionId: none. */
extern TransactionId strm_kept_alive_by(SharedStream *ss);

static inline bool
strm_has_expired(SharedStream *ss)
{
	return strm_deadline_passed(ss) && !TransactionIdIsValid(strm_kept_alive_by(ss));
}

/* Have the retention task run at the stream's deadline, if it has one. */
extern void strm_deadline_note(SharedStream *ss);

#endif							/* STREAM_STORE_DEADLINE_H */
