/*
 * retention.h
 *	  Deleting and trimming entries.  They need DELETE; a missing stream counts as empty.
 */
#ifndef STREAM_API_RETENTION_H
#define STREAM_API_RETENTION_H

#include "api/api.h"
#include "xact/pend.h"

typedef struct TrimOptions
{
	OptInt		maxlen;
	const StreamPos *minid;		/* or NULL */
	bool		approx;
	OptInt		limit;
	Refs		refs;
} TrimOptions;

/* Validate the options (22023) and fill in defaults.  False: they request no trim. */
extern bool api_trim_spec(const TrimOptions *options, TrimSpec *spec);

/* The port's XTRIM.  Returns how many entries were removed. */
extern int64 api_trim(KeyArg key, const TrimSpec *trim);

/* xtrim and xdel, which are explicit (xact/explicit.h).  xtrim obeys the active snapshot. */
extern int64 api_trim_explicitly(KeyArg key, const TrimSpec *trim);
extern int64 api_delete(KeyArg key, const StreamIds *ids);

/* XDELEX.  For each id: -1 not found, 1 deleted, 2 kept for a group. */
extern int32 *api_delete_each(KeyArg key, const StreamIds *ids, Refs refs, bool is_explicit);

/* strm_trim and strm_delete, which also record the cause.  Not for front ends. */
extern uint64 trim_for(RemovalCause cause, Target *t, const TrimSpec *spec);
extern uint64 delete_for(RemovalCause cause, Target *t, const StreamId *ids, int n, Refs refs,
						 int32 *results);

#endif							/* STREAM_API_RETENTION_H */
