/*
 * query.h
 *	  Catalog queries about a subscription.
 *
 * SQL is more stable across server versions than the replication internals.
 */
#ifndef STREAM_API_QUERY_H
#define STREAM_API_QUERY_H

/*
 * The first value of the result, or NULL; $1 is the subscription.  The query sees the latest
 * commits at any isolation level.  Needs an SPI connection.
 */
extern char *query_value(const char *query, Oid subscription);

#endif							/* STREAM_API_QUERY_H */
