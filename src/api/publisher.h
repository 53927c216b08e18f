/*
 * publisher.h
 *	  Asking a subscription's publisher who it is, and where its changes to streams end.
 */
#ifndef STREAM_API_PUBLISHER_H
#define STREAM_API_PUBLISHER_H

#include "access/xlogdefs.h"
#include "datatype/timestamp.h"

typedef struct PublisherReport
{
	XLogRecPtr	last_change;	/* see api_last_change */
	bool		fenced;
	XLogRecPtr	confirmed;		/* by the subscription's slot; invalid if there is none */
	bool		in_doubt;		/* a prepared transaction has changed streams */
} PublisherReport;

typedef struct PublisherIdentity
{
	uint64		system;
	Oid			database;
	TimeLineID	timeline;		/* 0 on a standby */
	XLogRecPtr	slot_start;		/* of the subscription's slot; invalid if there is none */
} PublisherIdentity;

/*
 * These use the subscription's connection string, and give up after wal_receiver_timeout.  They
 * return NULL, or why there is no answer.  They need an SPI connection.
 */
extern const char *publisher_ask(Oid subscription, PublisherReport *report);
extern const char *publisher_identify(Oid subscription, PublisherIdentity *identity);

/* The earliest time in its stream.in_use, or infinity.  This needs SELECT on that table. */
extern const char *publisher_first_use(Oid subscription, TimestampTz *since);

#endif							/* STREAM_API_PUBLISHER_H */
