/*
 * allowance.h
 *	  How many deliveries a group's rate, max_active and paused_until allow.
 *
 * All functions need the stream's lock; strm_allowance_spend needs it exclusively.  None fails.
 */
#ifndef STREAM_ALLOWANCE_H
#define STREAM_ALLOWANCE_H

#include "store/store.h"

/* A group and the options that apply, which may be a transaction's own. */
typedef struct Limited
{
	const SharedStream *ss;
	const StreamGroup *group;	/* NULL: not committed yet */
	GroupShare *share;			/* NULL: unused since the database was loaded */
	const PolicyOptions *options;
} Limited;

/* In each count, UINT64_MAX means that there is no limit. */
typedef struct Allowance
{
	uint64		total;			/* deliveries of any kind */
	uint64		slots;			/* of them, of entries that no consumer holds */
	uint64		takeovers;		/* and of entries that have timed out */
	uint64		due;			/* if total is 0, when that ends, in ms */
} Allowance;

static inline bool
policy_has_limits(const PolicyOptions *options)
{
	return (options->rate.rate | options->max_active | options->paused_until) != 0;
}

/*
 * What may be delivered now.  Counts above `want` may be too low.  A held entry times out after
 * `idle` ms, or with UINT64_MAX never.
 */
extern Allowance strm_allowance(const Limited *l, uint64 want, uint64 idle);

extern void strm_allowance_spend(const Limited *l, uint64 deliveries);

/* When the pause and the rate last began, or will begin, to allow a delivery; in ms. */
extern uint64 strm_allowance_due(const Limited *l);

/* The parts of an allowance, for views.  The last two need their option to be set. */
extern bool strm_pause_lasts(const PolicyOptions *options);
extern Bucket strm_rate_bucket(const Limited *l);
extern uint64 strm_active_count(const Limited *l);

#endif							/* STREAM_ALLOWANCE_H */
