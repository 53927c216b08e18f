/*
 * follow.h
 *	  Following another database by logical replication, and switching over.
 */
#ifndef STREAM_API_FOLLOW_H
#define STREAM_API_FOLLOW_H

/* Both need a superuser, and an SPI connection.  That of api_promote must be able to commit. */
extern void api_follow(void);
extern void api_promote(void);

extern bool api_is_follower(void);

/* Raises 55000 if skipping a transaction of this subscription could lose changes of streams. */
extern void api_check_skip(Oid subscription);

#endif							/* STREAM_API_FOLLOW_H */
