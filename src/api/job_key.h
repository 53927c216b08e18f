/*
 * job_key.h
 *	  Keys that hold whether or not an entry is delayed.
 */
#ifndef STREAM_API_JOB_KEY_H
#define STREAM_API_JOB_KEY_H

#include "api/api.h"
#include "command/pair.h"

typedef struct KeyedJob
{
	KeyArg		stream;
	const StreamFields *fields;
	const char *key;
	TimestampTz due;			/* DT_NOBEGIN: at once */
	bool		replace;
} KeyedJob;

/* Returns the id of the new entry, or of the earlier one.  Needs INSERT, and DELETE to replace. */
extern StreamId api_add_once(const KeyedJob *job);

/* Append a delayed entry that has such a dedup_key.  False: the stream is missing. */
extern bool add_due_job(Db *db, KeyArg stream, const uint8 *fields, const char *dedup_key);

/* The keys that the entries with these sorted ids still have.  Returns how many there are. */
extern int	job_keys_of(Target *t, const StreamId *ids, int n, SetPair **keys);

#endif							/* STREAM_API_JOB_KEY_H */
