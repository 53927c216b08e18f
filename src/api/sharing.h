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

/* Is there ample shared memory to commit this many bytes? */
extern bool api_has_room(uint64 bytes);

#endif							/* STREAM_API_SHARING_H */
