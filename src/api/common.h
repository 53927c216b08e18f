/*
 * common.h
 *	  What the files of the command API share.  Not for front ends.
 */
#ifndef STREAM_API_COMMON_H
#define STREAM_API_COMMON_H

#include "api/entries.h"

extern bool api_is_follower(void);

/* How long a view waits for commits, in all. */
#define VIEW_WAIT_MS	100
extern TimestampTz view_deadline(void);

/* Run work(arg) with the privileges of a role, as a SECURITY DEFINER function does. */
extern void run_as(Oid role, void (*work) (void *arg), void *arg);

/*
 * Run work(arg) in a subtransaction that waits at most 100 ms for a lock.  Returns NULL, or
 * its error.  An error that concerns the whole transaction, such as a cancel, is raised.
 */
extern ErrorData *try_briefly(void (*work) (void *arg), void *arg);

/* Put what could not be done in front of the message of such an error. */
extern void error_prefix(ErrorData *error, const char *what);
extern void error_warn(const ErrorData *error);

/* Raise 55P03 instead of waiting for a transaction that holds the stream exclusively. */
extern void refuse_if_held(const Target *t);
pg_noreturn extern void raise_held(const Target *t);

/*
 * Open a stream by its number in stream.catalog, whatever this transaction or another has
 * renamed it to.  Checks no privilege, and the stream may be corrupt.  False: it was dropped.
 */
extern bool open_by_number(Db *db, int64 stored_id, Target *t);

/* delay.c: the idempotency key that a delayed entry's dedup_key stands for; false: none. */
extern bool idempotency_key_of(const char *dedup_key, IdmpKey *key);

/* 22023.  The hint may be NULL. */
pg_noreturn extern void bad_option(const char *message, const char *hint);

/* The value, or `absent` if it was not given; 22023 if it is out of range. */
extern int64 not_negative(OptInt option, const char *name, int64 absent);
extern int64 positive(OptInt option, const char *name, int64 absent);

static inline bool
find_group(Db *db, GroupRef group, uint32 need, bool write, GroupTarget *gt)
{
	return strm_open_group(db, group.key.name, group.key.len, group.name.name, group.name.len,
						   need, write, gt);
}

/* Open a group of a stream; write: to change something.  42704 if the stream
 * is missing, 42501.  The group is looked for by the operation. */
extern void open_group(Db *db, KeyArg key, NameArg grp, uint32 need, bool write, GroupTarget *gt);

/* 22023: a stream as its own dead-letter stream. */
pg_noreturn extern void refuse_dead_letter(KeyArg key);

/* A group names this dead-letter queue, which ends a default maxage of it. */
extern void adopt_dead_letter(Db *db, KeyArg queue);

/* Add an entry, then trim if asked to (produce.c).  False: the stream is missing
 * and not to be made.  *repeated: pair was there, nothing was added or
 * trimmed. */
extern bool add_entry(Db *db, KeyArg key, bool mkstream, const StreamPos *pos, const uint8 *fields,
					  const IdmpKey *pair, const TrimSpec *trim, StreamId *id, bool *repeated);

/* inspect.c: the live streams for which the caller has the privileges
 * `need` (PRIV_SELECT: or is a member of pg_monitor), by name; palloc'd.
 * until: as in strm_look. */
extern int	streams_allowed(Db *db, uint32 need, TimestampTz until, KeyArg **keys);

/* --- deadletter.c --- */

/* Add dead letters, which are acknowledged already, to the stream `to`, by the rules of
 * xadd.  For an entry that is gone there is nothing to add.  as_owner: with the rights of
 * the owner of the group's stream, as in a SECURITY DEFINER function.  The caller may have
 * more, and has not chosen the policy.  Returns how many were. */
extern int64 move_dead(Db *db, GroupTarget *gt, KeyArg to, bool as_owner, DeadRecord *dead,
					   int ndead);

/* What a read has parked goes to the group's dead-letter stream, if it has any.  Never
 * fails for that: then it stays parked, and a WARNING says why. */
extern void bury_dead(Db *db, GroupTarget *gt, DeadRecord *dead, int ndead);

/* Passes entries to a sink and tracks their size against a limit. */
typedef struct Meter
{
	EntrySink  *sink;
	SizeLimit	limit;
	int64		field_bytes;
	int64		entries;
} Meter;

static inline Meter
meter_begin(EntrySink *sink, SizeLimit limit)
{
	(void) positive(limit.bytes, "maxsize", 0);
	return (Meter) {sink, limit};
}

static inline void
meter_put(Meter *meter, int key, const NodeEntry *entry, const Given *given)
{
	meter->sink->put(meter->sink, key, entry, given);
	meter->entries++;
	if (meter->limit.bytes.given && meter->limit.measure == NULL && entry != NULL)
		meter->field_bytes += (int64) node_fields_size(entry);
}

static inline bool
meter_full(const Meter *meter)
{
	const SizeLimit *limit = &meter->limit;

	return limit->bytes.given && meter->entries > 0 &&
		(limit->measure ? limit->measure(meter->sink) : meter->field_bytes) >= limit->bytes.value;
}

/* --- blocking.c --- */

typedef struct WaitSteps
{
	void		(*enlist) (void *arg);	/* join the wait queues */
	bool		(*look) (void *arg);	/* true ends the wait */
	bool		(*sleep) (void *arg);	/* false: timed out */
} WaitSteps;

/* False if it timed out.  The caller leaves the wait queues. */
extern bool wait_loop(const WaitSteps *steps, void *arg, const Blocking *blocking);

/* 25001 where one snapshot serves all statements; 54000: too many keys. */
extern void refuse_block(int nkeys);

extern TimestampTz deadline_of(const Blocking *blocking);	/* 0: none */

/* False if the deadline has passed. */
extern bool sleep_until(const Blocking *blocking, TimestampTz deadline, bool group);
extern bool sleep_on_standby(Db *db, const Blocking *blocking, TimestampTz deadline);

#endif							/* STREAM_API_COMMON_H */
