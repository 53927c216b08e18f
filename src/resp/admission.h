/*
 * admission.h
 *	  Which Redis clients a backend may serve.
 */
#ifndef STREAM_RESP_ADMISSION_H
#define STREAM_RESP_ADMISSION_H

#include "wire/exchange.h"

/* Install the hook that applies pg_hba.conf to the real client. */
extern void admission_init(void);

/* Does this session claim to be the listener's?  Only the listener can confirm it. */
extern bool admission_claimed(void);

/*
 * These two need a transaction, and fill in the role version and limits of end.  They return
 * EXCHANGE_ADMITTED, EXCHANGE_REFUSED or EXCHANGE_STALE.  procedure is the OID of
 * stream.redis_serve.
 */

/* Complete the login that started this session.  password is NULL if the client gave none. */
extern ExchangeOutcome admission_complete_login(Oid procedure, const char *password,
												ExchangeEnd *end);

/* Is the role still admitted, and unchanged since the login that returned role_version? */
extern ExchangeOutcome admission_check(Oid procedure, const RoleVersion *role_version,
									   ExchangeEnd *end);

#endif							/* STREAM_RESP_ADMISSION_H */
