/*
 * publisher.h
 *	  Asking a follower's publisher where its changes to streams end.
 */
#ifndef STREAM_API_PUBLISHER_H
#define STREAM_API_PUBLISHER_H

#include "access/xlogdefs.h"

typedef struct PublisherReport
{
	XLogRecPtr	last_change;	/* see api_last_change */
	bool		fenced;
	XLogRecPtr	confirmed;		/* by the subscription's slot; invalid if there is none */
	bool		in_doubt;		/* a prepared transaction has changed streams */
} PublisherReport;

/*
 * Uses the subscription's connection string, and gives up after wal_receiver_timeout.  Returns
 * NULL, or why there is no report.  Needs an SPI connection.
 */
extern const char *publisher_ask(Oid subscription, PublisherReport *report);

#endif							/* STREAM_API_PUBLISHER_H */
