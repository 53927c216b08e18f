/*
 * follower.h
 *	  A database that keeps the rows of another one's streams, received by logical replication.
 */
#ifndef STREAM_FOLLOWER_H
#define STREAM_FOLLOWER_H

#include "load/load.h"

typedef struct Follower
{
	bool		following;
	Oid			subscription;	/* InvalidOid: no rows have arrived yet */
	bool		mixed;			/* rows have arrived from more than one */
} Follower;

extern Follower follower_state(void);

/* Raises 55000 on a follower. */
extern void follower_refuse(void);

/* 55000 unless the database has never had streams.  Subscriptions wait for the transaction. */
extern void follower_begin(Db *db);

/*
 * Replays the tables, and ends following if they are sound.  Loads wait for the transaction, and
 * then resume from the replayed state.
 */
extern void follower_end(Db *db);

/* In a replication worker: is this a follower, and does this subscription bring the journal? */
extern bool follower_gets_journal(void);

/* In a replication worker: may it change this table?  `inserted` is NULL for other changes. */
extern bool follower_admit(Relation rel, HeapTuple inserted);

/* guard.c.  False: streams have been written.  If true, loads wait for the transaction. */
extern bool journal_unused(Db *db);

#endif							/* STREAM_FOLLOWER_H */
