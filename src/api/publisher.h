/*
 * publisher.h
 *	  Asking a subscription's publisher who it is, and where its changes to streams end.
 */
#ifndef STREAM_API_PUBLISHER_H
#define STREAM_API_PUBLISHER_H

#include "access/xlogdefs.h"
#include "datatype/timestamp.h"
#include "nodes/parsenodes.h"

/*
 * A follower needs what a dump has, with the journal in its own tables, and the encoding.  Handlers
 * are optional: they arrive turned off, and a publication from before 0.6.0 may not list them.
 */
#define FOLLOWED_TABLES \
	"(SELECT c.oid FROM pg_extension e JOIN pg_class c ON c.oid = ANY (e.extconfig) " \
	"WHERE e.extname = 'stream' AND c.relkind = 'r' " \
	"AND c.relname NOT IN ('journal_dump', 'handler') " \
	"UNION SELECT unnest('{stream.journal_0,stream.journal_1,stream.encoding}'::regclass[])::oid)"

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
 * These connect as the subscription does, and give up after wal_receiver_timeout.  They
 * return NULL, or why there is no answer.  They need an SPI connection.
 */
extern const char *publisher_ask(Oid subscription, PublisherReport *report);
extern const char *publisher_identify(Oid subscription, PublisherIdentity *identity);

/*
 * *filter says which of FOLLOWED_TABLES the subscription does not get with all rows, columns,
 * inserts, updates and deletes.  It is NULL if there is none, or no answer.
 */
extern const char *publisher_filter(Oid subscription, const char **filter);

/* The filter of a subscription that a superuser is about to create, if it has any such table. */
extern const char *publisher_filter_before(const CreateSubscriptionStmt *stmt);

/* The earliest time in its stream.in_use, or infinity.  This needs SELECT on that table. */
extern const char *publisher_first_use(Oid subscription, TimestampTz *since);

/* The identity of its streams (load/identity.h) in hexadecimal, or an empty string. */
extern const char *publisher_stored_identity(Oid subscription, const char **identity);

/* An array literal with "{id,name}" for each stream.  This needs SELECT on stream.catalog. */
extern const char *publisher_streams(Oid subscription, const char **streams);

#endif							/* STREAM_API_PUBLISHER_H */
