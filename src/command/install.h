/*
 * install.h
 *	  Setting the state of a new stream directly, for RESTORE and COPY.
 *
 * The transaction has created the stream and holds it exclusively.  So nothing is decided here,
 * and nothing needs to be put in flight.
 */
#ifndef STREAM_COMMAND_INSTALL_H
#define STREAM_COMMAND_INSTALL_H

#include "command/groups.h"

/* Create a stream and open it.  replace: drop an existing one, but keep its owner and grants. */
extern bool strm_install_begin(Db *db, const char *name, uint32 len, bool replace, Target *t);

/* The header must be valid, and its last id not below any entry. */
extern void strm_install_header(Target *t, const StreamHeader *header);

/* A repeated key is ignored. */
extern void strm_install_pair(Target *t, const IdmpKey *key, StreamId id);

/* active: 0 if it never received an entry. */
extern void strm_install_consumer(GroupTarget *gt, Owner name, uint64 seen, uint64 active);

/* Move a new group's last_delivered_id to `last`.  The entries up to `after` stay waiting. */
extern void strm_install_delivered(GroupTarget *gt, StreamId after, StreamId last);

/* Entries that a new group is to skip.  `after` begins as the id at which it was created. */
typedef struct Skips
{
	GroupTarget *gt;
	StreamId	after;			/* the last entry so far */
	uint32		nruns;
	uint32		nrecords;
	GopRun		runs[PENDING_BATCH];
	GopRecord	records[PENDING_BATCH];
} Skips;

/* Name every entry above that id, in order, up to the last one to skip.  Then record the rest. */
extern void strm_install_entry(Skips *skips, StreamId id, bool waiting);
extern void strm_install_skips(Skips *skips);

/* Make existing entries pending, in rising order and without an owner. */
extern void strm_install_pending(GroupTarget *gt, const PendingRecord *records, Size n);

/* Give some of them their owner (name NULL: none), times and counts. */
extern void strm_install_owner(GroupTarget *gt, Owner owner, const PendingRecord *records, Size n);

/* Give one of them a failure reason of at most GROUP_NAME_MAX bytes. */
extern void strm_install_reason(GroupTarget *gt, StreamId id, const char *reason, uint32 len);

/* Pin some of them, in rising order, as if they were redriven now. */
extern void strm_install_pins(GroupTarget *gt, const StreamId *ids, Size n);

#endif							/* STREAM_COMMAND_INSTALL_H */
