/*
 * consume.h
 *	  The commands of consumers.  They need UPDATE; a missing stream or group is 42704.
 */
#ifndef STREAM_API_CONSUME_H
#define STREAM_API_CONSUME_H

#include "api/api.h"

/* One stream of a read. */
typedef struct GroupCursor
{
	KeyArg		key;
	const StreamPos *pos;		/* `>` or an id; NULL is `>` */

	/* private; zero in a request */
	bool		history;
	StreamId	after;			/* if it is the history that is read */
	bool		again;			/* the stream has a cursor before this: one place in line */
} GroupCursor;

typedef struct GroupReadRequest
{
	const char *command;		/* for error messages */
	GroupCursor *cursors;
	int			n;
	NameArg		grp;
	NameArg		consumer;
	int64		count;			/* per stream */
	OptInt		maxcount;		/* over all streams */
	bool		noack;
	bool		auto_ack;		/* the commit finishes the entries; needs a receipt */
	int64		claim;			/* minimum idle time; -1: the group's retry */
	SizeLimit	maxsize;
	KeyArg	   *current;		/* if not NULL, tracks the stream that an error would concern */
} GroupReadRequest;

typedef struct ClaimRequest
{
	ClaimSpec	spec;			/* its time and retrycount come from the following */
	int64		idle;			/* -1: not given */
	OptInt		at;				/* a TimestampTz */
	OptInt		retrycount;
} ClaimRequest;

/* What is not given comes from the group's policy. */
typedef struct ReclaimRequest
{
	int64		min_idle;		/* -1: not given */
	OptInt		max_deliveries;
	KeyArg		dead_letter;	/* name NULL: not given */
	OptInt		count;
} ReclaimRequest;

typedef struct Reclaimed
{
	int64		released;
	int64		dead;
} Reclaimed;

/* XREADGROUP.  Returns the number of entries. */
extern int64 api_read_group(const GroupReadRequest *request, const Blocking *blocking,
							EntrySink *sink);

/* Has the group something to deliver?  Takes nothing. */
extern bool api_wait_group(GroupRef group, const Blocking *blocking);

/* XACK: how many were pending; 0 if the stream or group is missing. */
extern int64 api_ack(GroupRef group, const StreamIds *ids);
extern bool api_ack_finds_group(GroupRef group);

/* Acknowledge entries, or restart their visibility timeout, if the consumer owns them. */
extern int64 api_ack_owned(GroupRef group, NameArg consumer, const StreamIds *ids);
extern int64 api_extend(GroupRef group, NameArg consumer, const StreamIds *ids);

/* XACKDEL, which also needs DELETE.  For each id: -1 not pending, 1 deleted, 2 kept. */
extern int32 *api_ack_delete(GroupRef group, const StreamIds *ids, Refs refs);

/* XNACK: how many were released.  Ignores spec.retrycount; truncates a long reason. */
extern int64 api_nack(GroupRef group, const StreamIds *ids, NackSpec spec, OptInt retrycount);

/* XCLAIM, XAUTOCLAIM */
extern void api_claim(GroupRef group, const StreamIds *ids, const ClaimRequest *request,
					  EntrySink *sink);
extern void api_autoclaim(GroupRef group, ClaimSpec spec, StreamId start, OptInt limit,
						  EntrySink *sink);

/*
 * XAUTOCLAIM with a cursor.  It examines at most ten times count pending entries, and returns the
 * id of the next, or 0-0.  Deleted ones count, and reach the sink with given->gone set.
 */
extern StreamId api_autoclaim_page(GroupRef group, ClaimSpec spec, StreamId start, OptInt limit,
								   EntrySink *sink);

/* Release idle entries, and dead-letter those delivered too often. */
extern Reclaimed api_reclaim(GroupRef group, const ReclaimRequest *request);

/* The same for every group with a retry policy.  A failure is a warning. */
extern void api_reclaim_all(void (*emit) (void *arg, GroupRef group, Reclaimed r), void *arg);

#endif							/* STREAM_API_CONSUME_H */
