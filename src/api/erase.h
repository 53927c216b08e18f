/*
 * erase.h
 *	  The transactional parts of CALL stream.compact() and stream.erase().  See fold/compact.c.
 */
#ifndef STREAM_API_ERASE_H
#define STREAM_API_ERASE_H

#include "api/api.h"

/*
 * Needs DELETE.  Clears the failure reasons of removed entries, or drops the stream if it has
 * expired.  False: there is no stream left to compact.  The caller commits next.
 */
extern bool api_erase_begin(KeyArg key, StreamRef *ref);

typedef struct Erasure
{
	List	   *streams;		/* C strings; the caller's stream comes first */
	Datum		path;			/* text[] */
	Datum		value;			/* text */
	List	   *named;			/* of streams: the caller's, and those that their groups name */
} Erasure;

/*
 * Deletes the matching entries from the stream, its delayed entries and its dead-letter queues,
 * which it adds to the list.  Needs a nonatomic SPI connection, and commits.  The caller commits
 * next.
 */
extern void api_erase_matches(Erasure *erasure);

#endif							/* STREAM_API_ERASE_H */
