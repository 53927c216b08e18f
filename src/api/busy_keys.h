/*
 * busy_keys.h
 *	  The values of a group's key that have the most unfinished jobs.
 */
#ifndef STREAM_API_BUSY_KEYS_H
#define STREAM_API_BUSY_KEYS_H

#include "api/jobs.h"

typedef struct BusyKey
{
	text	   *value;			/* NULL: the jobs that lack the key */
	int64		jobs[JOB_DEAD]; /* waiting, active and retrying */
} BusyKey;

typedef struct BusyKeys
{
	BusyKey    *keys;			/* the busiest first */
	int			n;
	bool		exact;			/* every job was examined */
} BusyKeys;

/* None if the group has no key.  Needs SELECT; 42704. */
extern BusyKeys api_busy_keys(GroupRef group, OptInt count);

/* The value of an entry's key, as it is shown; NULL: it has none. */
extern text *key_value_text(const NodeEntry *e, const OrderKey *field);

#endif							/* STREAM_API_BUSY_KEYS_H */
