/*
 * sharing.h
 *	  For a front end that runs independent commands in one transaction.
 */
#ifndef STREAM_API_SHARING_H
#define STREAM_API_SHARING_H

#include "api/api.h"
#include "store/patience.h"

static inline void
api_set_patience(Patience patience)
{
	strm_set_patience(patience);
}

/*
 * The next two tell what only the commit of this transaction will bring about.  They are hints:
 * they need no privilege, and ignore snapshots and the transaction's renames.
 */

/* May delete_acked delete entries of the stream? */
extern bool api_deletes_acked(KeyArg key);

typedef struct GroupOutlook
{
	bool		unblocks;		/* an order key or a slot of max_active may become free */
	bool		drained;		/* even so, a read without `claim` would find nothing */
	bool		reads_change;	/* reads may act otherwise on account of an xnack, */
	bool		claims_change;	/* and so may claims */
} GroupOutlook;

extern GroupOutlook api_group_outlook(GroupRef group);

/* Is there ample shared memory to commit this many bytes? */
extern bool api_has_room(uint64 bytes);

#endif							/* STREAM_API_SHARING_H */
