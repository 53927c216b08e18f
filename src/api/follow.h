/*
 * follow.h
 *	  Following another database by logical replication, and switching over.
 */
#ifndef STREAM_API_FOLLOW_H
#define STREAM_API_FOLLOW_H

#include "access/xlogdefs.h"
#include "nodes/parsenodes.h"

#include "api/api.h"

/* The database, without loading it.  42501 for other roles. */
extern Db  *api_open_as_superuser(const char *command);

/* Both need a superuser, and an SPI connection.  That of api_promote must be able to commit. */
extern void api_follow(void);
extern void api_promote(bool force);	/* force: do not ask the publisher */

/*
 * False if this is no follower.  Otherwise its subscription, and the publisher's LSN of the last
 * transaction applied; either can be invalid.  Needs an SPI connection.
 */
extern bool api_following(Oid *subscription, XLogRecPtr *applied);

/* Raises 55000 if skipping a transaction of this subscription could lose changes of streams. */
extern void api_check_skip(Oid subscription);

/*
 * On a follower, these raise 55000 if the publications filter the extension's tables: before
 * CREATE SUBSCRIPTION, whose slot no rollback would drop, and after a change of the publications.
 */
extern void api_check_new_subscription(const CreateSubscriptionStmt *stmt);
extern void api_check_publications(Oid subscription);

/* For the utility hook.  Does the subscription include any of the extension's own tables? */
extern bool api_subscribes_to_streams(Oid subscription);

/* The current statement has made that true. */
extern void api_subscription_added(Oid subscription);

/* Before DROP SUBSCRIPTION of such a one, or InvalidOid: records what promotion needs to know. */
extern void api_subscription_dropping(Oid subscription);

#endif							/* STREAM_API_FOLLOW_H */
