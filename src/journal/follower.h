/*
 * follower.h
 *	  A database that keeps the rows of another one's streams, received by logical replication.
 */
#ifndef STREAM_FOLLOWER_H
#define STREAM_FOLLOWER_H

#include "journal/journal.h"

typedef struct Follower
{
	bool		following;
	Oid			subscription;	/* InvalidOid: no rows have arrived yet */
	bool		mixed;			/* rows have arrived from more than one */
} Follower;

extern Follower follower_state(void);

/* Raises 55000 on a follower. */
extern void follower_refuse(void);

#endif							/* STREAM_FOLLOWER_H */
