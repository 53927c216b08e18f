/*
 * admission.h
 *	  Which Redis clients a backend may serve.
 */
#ifndef STREAM_RESP_ADMISSION_H
#define STREAM_RESP_ADMISSION_H

#include "wire/turn.h"

/* Install the hook that applies pg_hba.conf to the real client. */
extern void admission_init(void);

/* Does this session claim to be the listener's?  Only the listener can confirm it. */
extern bool admission_claimed(void);

/*
 * These two need a transaction, and fill in the stamp and limits of end.  They return
 * TURN_ADMITTED, TURN_REFUSED or TURN_STALE.  procedure is the OID of stream.redis_serve.
 */

/* Complete the login that started this session.  password is NULL if the client gave none. */
extern TurnOutcome admission_complete_login(Oid procedure, const char *password, TurnEnd *end);

/* Is the role still admitted, and unchanged since the login that returned stamp? */
extern TurnOutcome admission_check(Oid procedure, const RoleStamp *stamp, TurnEnd *end);

#endif							/* STREAM_RESP_ADMISSION_H */
