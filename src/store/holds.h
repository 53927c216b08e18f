/*
 * holds.h
 *	  Which jobs hold a key (keys.h).  The stream's lock is held, exclusive for changes.
 */
#ifndef STREAM_STORE_HOLDS_H
#define STREAM_STORE_HOLDS_H

#include "store/keys.h"

/* Of an order key's jobs that are out, the one that all others wait for. */
typedef struct Leader
{
	StreamId	id;
	bool		at_work;		/* else it waits, and only later jobs wait for it */
} Leader;

/* False: out of memory.  starts: the job is about to be at work; else it may be already. */
[[nodiscard]]
extern bool holds_add(GroupShare *g, const StreamGroup *group, Key *k, StreamId id, bool starts);

/* The key that the job holds, unless it has finished since; else NULL. */
extern Key *key_holding(const KeyTable *t, HoldRole role, StreamId id);

/* In a group with fair_key, the tenant that it holds or has held; else NULL. */
extern Key *tenant_holding(const KeyTable *t, StreamId id);

/* False: the order key is free.  tidies: drop the expired holds that are met. */
extern bool holds_leader(GroupShare *g, const StreamGroup *group, Key *k, Leader *leader,
						 bool tidies);

/*
 * Is another job of the order key out, so that this one must wait?  Of two that are out, one at
 * work goes first, then the lower one.  passed: an entry before it was passed over, so it goes only
 * if it is out itself.  The key may be NULL.
 */
extern bool holds_block(const GroupShare *g, const StreamGroup *group, const Key *k, StreamId id,
						bool passed);

/* Is the job in flight, pending or waiting for a retry, so that a hold on its order key counts? */
extern bool job_is_out(const GroupShare *g, const StreamGroup *group, StreamId id);

/* Does max_active count it, so that a hold on its tenant counts? */
extern bool job_is_active(const GroupShare *g, const StreamGroup *group, StreamId id);

/* How many of the tenant's jobs are active, up to `most`. */
extern uint32 holds_load(GroupShare *g, const StreamGroup *group, Key *tenant, uint32 most,
						 bool tidies);

/* Has the key a hold that counts?  This drops expired ones. */
extern bool holds_any(GroupShare *g, const StreamGroup *group, Key *k);

/* Drop some expired holds, if the group has many. */
extern void holds_sweep(GroupShare *g, const StreamGroup *group);

/* The same for a group that has no unfinished job, and so needs none. */
extern void holds_sweep_all(GroupShare *g, const StreamGroup *group);

/* --- what happens to held jobs; none of these can fail, and the group need have no keys --- */

/* Wake the job's keys.  turn: the xid of the commit that ends the job, or 0. */
extern void holds_touch(KeyTable *t, StreamId id, uint64 turn, bool finishes);

/* An operation is about to be applied, which may release finished or parked jobs, or pass some. */
extern void holds_applying(GroupShare *g, const StreamGroup *group, const Gop *op);

/* The cursor is about to pass the ids up to `pos`, so their records block their keys again. */
extern void holds_passing(GroupShare *g, const StreamGroup *group, StreamId pos);

/* These entries are about to be deleted.  Afterwards nothing says whether they were waiting. */
extern void holds_deleting(GroupShare *g, const StreamGroup *group, const StreamDel *dels,
						   uint32 n);

/* The entries lo..hi no longer exist, although their pending records may. */
extern void holds_removed(GroupShare *g, StreamId lo, StreamId hi);
extern void holds_deleted(GroupShare *g, const StreamDel *dels, uint32 n);

/* Reset what depends on options other than the keys.  The holds and the lines do not. */
extern void holds_new_policy(GroupShare *g);

/* --- turns.c --- */

/* Do some of the group's jobs run strictly one after another? */
static inline bool
takes_turns(const PolicyOptions *options)
{
	return options->order_key.len != 0 || options->max_active == 1 ||
		options->max_active_per_key == 1;
}

/* A commit's operation or deletions are about to be applied.  These allocate nothing. */
extern void strm_turns_applying(GroupShare *g, const StreamGroup *group, const Gop *op,
								TransactionId xid);
extern void strm_turns_deleting(SharedStream *ss, const StreamDel *dels, uint32 n,
								TransactionId xid);

/* Does the snapshot see the last commit that concerned the whole group?  Any lock suffices. */
extern bool strm_group_turn_is_seen(const GroupShare *g, Snapshot snap);

/* The same for the one that ended the key's previous job.  The key may be NULL. */
extern bool strm_key_turn_is_seen(const Key *k, Snapshot snap);

/* Before any operation of a commit, in case it makes jobs deliverable.  group may be NULL. */
extern void strm_release_applying(GroupShare *g, const StreamGroup *group, const Gop *op,
								  TransactionId xid);

/* A commit gives the stream another name, under which all its jobs are new. */
extern void strm_turns_renaming(SharedStream *ss, TransactionId xid);

/* Is the snapshot known to see the commit that last released the job?  A shared lock suffices. */
extern bool strm_release_is_seen(const GroupShare *g, StreamId id, Snapshot snap);

#endif							/* STREAM_STORE_HOLDS_H */
