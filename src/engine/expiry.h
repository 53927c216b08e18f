/*
 * expiry.h
 *	  Which entries and consumers retention may remove, and when.
 *
 * Locking: the stream's lock, shared.
 */
#ifndef STREAM_EXPIRY_H
#define STREAM_EXPIRY_H

#include "group.h"
#include "stream.h"

/* What a stream's groups need.  An id is STREAMID_MAX if there is none. */
typedef struct FirstNeeded
{
	StreamId	any;			/* the lowest that a group has yet to deliver or has pending */
	StreamId	undelivered;	/* the lowest that one has yet to deliver */
	uint64_t	pending;		/* the records of all groups */
	bool		parked;			/* the lowest of them is parked */
} FirstNeeded;

/*
 * Has the stream the group with which tools/migrate.py marks its copy?  That stands for the
 * source's groups, which arrive last and may need any entry.  A backlog or a pending id could say
 * so too, but would make the copy a late queue.
 */
extern bool stream_is_unfinished_copy(const Arena *a, const Stream *s);

/*
 * Stores the lowest ids, at most `most`, that any group has pending in lo..hi, and returns their
 * number.  `ids` has room for twice as many.
 */
extern uint32_t stream_pending_ids(const Arena *a, const Stream *s, StreamId lo, StreamId hi,
								   StreamId *ids, uint32_t most);

/* `own` is the caller's first uncommitted id, or STREAMID_MAX. */
extern FirstNeeded stream_first_needed(const Arena *a, const Stream *s, StreamId own);

/*
 * When maxage next has something to remove, from this entry on, in Unix milliseconds.  UINT64_MAX
 * if the stream has no maxage, or if a group holds it up.  A pending job counts like a finished one
 * until a trim has looked at it.
 */
extern uint64_t stream_entry_expires_at(const Arena *a, const Stream *s, StreamId id);

/* The same for the oldest entry.  Only a lower bound if that entry is evicted. */
extern uint64_t stream_expires_at(const Arena *a, const Stream *s);

/* When a consumer expires, or when to check again if it has pending entries.  UINT64_MAX if
 * the group has no consumer_ttl. */
extern uint64_t consumer_expires_at(const StreamGroup *g, const Consumer *c, uint64_t now);

#endif							/* STREAM_EXPIRY_H */
