/*
 * copied.h
 *	  A new subscription to the extension's tables in a database that does not follow.
 */
#ifndef STREAM_API_COPIED_H
#define STREAM_API_COPIED_H

/*
 * If the database is a copy of its publisher, makes it a follower, or failing that closes its
 * streams, as it does if there have never been any.  Otherwise warns that the subscription discards
 * rows.  Needs a superuser and SPI.
 */
extern void copied_subscribe(Oid subscription);

#endif							/* STREAM_API_COPIED_H */
