/*
 * inspect.h
 *	  Information about streams, groups and sessions.
 */
#ifndef STREAM_API_INSPECT_H
#define STREAM_API_INSPECT_H

#include "api/api.h"

typedef struct StreamInfo
{
	KeyArg		key;
	int64		id;				/* in stream.catalog */
	Oid			owner;
	const Stream *stream;		/* a copy of its header; do not follow the handles */
} StreamInfo;

/* A transaction that changes a stream, or a session that waits for it. */
typedef struct Actor
{
	bool		waits;
	bool		told;			/* xwaitgroup has told it of something it has not come for yet */
	int			pid;
	int			group;			/* index of its name in ActivityRows.groups; -1: none */
	TransactionId xid;
	bool		committing;
	bool		prepared;
	uint64		reserved;
	StreamId	min_id;
	uint64		deleting;
	StreamId	trim_to;
	uint64		in_flight;
	bool		dropping;
	bool		renaming;
	bool		exclusive;
	bool		spilled;		/* its entries are in a temporary file */
} Actor;

/* The only streams to visit, in any order.  A NULL pointer to this means all. */
typedef struct StreamNames
{
	KeyArg	   *keys;
	int			n;
} StreamNames;

/* Called with no lock held; the arguments are valid during the call. */
typedef void (*StreamEmit) (void *arg, const StreamInfo *info);
typedef void (*GrantEmit) (void *arg, KeyArg key, Oid grantee, const char *privileges);
typedef void (*ActorEmit) (void *arg, GroupRef where, const Actor *actor);
typedef void (*UnusableEmit) (void *arg, KeyArg key, bool corrupt);
typedef void (*GroupEmit) (void *arg, GroupTarget *gt, const GroupView *v, uint64 now);

/* The streams that the caller may read; all for members of pg_monitor.  The first returns how many
 * it examined, readable or not. */
extern int	api_each_stream(const StreamNames *only, StreamEmit emit, void *arg);
extern void api_each_grant(const StreamNames *only, GrantEmit emit, void *arg);
extern void api_each_actor(ActorEmit emit, void *arg);
extern void api_each_group(const char *what, const StreamNames *only, GroupEmit emit, void *arg);

/* The groups of the streams that the current role has created in this transaction. */
extern void api_each_new_group(const char *what, GroupEmit emit, void *arg);

/* The streams that api_each_group leaves out: corrupt, or too large for this standby's memory. */
extern void api_each_unusable(const char *what, const StreamNames *only, UnusableEmit emit,
							  void *arg);

/* XINFO.  These need SELECT; a missing stream or group is 42704.  *t is open for view.h. */
extern void api_stream_info(const char *command, KeyArg key, Target *t, View *v);
extern int	api_groups(KeyArg key, GroupView **views);
extern int	api_consumers(GroupRef group, ConsumerView **views);

/* XPENDING without a range, likewise.  Returns the number of consumers. */
extern int	api_pending_summary(GroupRef group, GroupView *v, ConsumerView **consumers);

/* String nodes: the visible streams, and those that this transaction has used. */
extern List *api_stream_names(Db *db);

/*
 * String nodes: about count readable streams, from the number *cursor on.  Sets that to where the
 * next page begins, or to 0.  A page can be empty without being the last.
 */
extern List *api_stream_page(Db *db, int64 *cursor, int64 count);

/* Open a stream, reporting a lack of SELECT instead of raising it.  False: it is missing. */
extern bool api_find(Db *db, KeyArg key, Target *t, bool *readable);

/* Shared memory of the whole server. */
extern void api_memory(ArenaStats *stats);

/* common.c: as api_use, for a view.  NULL on a follower, whose views have no rows. */
extern Db  *api_use_for_view(const char *what);

/* Do the views leave out a group for lack of privileges?  An unloaded stream may have one. */
extern bool api_hides_groups(Db *db);

#endif							/* STREAM_API_INSPECT_H */
