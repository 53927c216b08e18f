/*
 * query.h
 *	  Catalog queries about a subscription or a role.
 *
 * SQL is more stable across server versions than the replication internals.
 */
#ifndef STREAM_API_QUERY_H
#define STREAM_API_QUERY_H

/*
 * The first value of the result, or NULL; $1 is the given OID.  The query sees the latest
 * commits at any isolation level.  Needs an SPI connection.
 */
extern char *query_value(const char *query, Oid subscription);

/* For hooks on the commands of any role: run work(arg) as a superuser, with SPI and a snapshot. */
extern void query_as_superuser(void (*work) (void *arg), void *arg);

#endif							/* STREAM_API_QUERY_H */
