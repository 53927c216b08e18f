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

/* Does the stream have delete_acked?  A hint: it needs no privilege and ignores snapshots. */
extern bool api_deletes_acked(KeyArg key);

typedef struct GroupTraits
{
	bool		has_policy;
	bool		holds_back;		/* entries wait for the acknowledgement of others */
} GroupTraits;

/* A hint in the same way.  A missing group has none of them. */
extern GroupTraits api_group_traits(GroupRef group);

/* Is there ample shared memory to commit this many bytes? */
extern bool api_has_room(uint64 bytes);

#endif							/* STREAM_API_SHARING_H */
