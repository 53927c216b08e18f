/*
 * key_summary.h
 *	  How a group's order key is doing.
 */
#ifndef STREAM_KEY_SUMMARY_H
#define STREAM_KEY_SUMMARY_H

#include "api/api.h"

typedef struct KeySummary
{
	KeyStats	stats;
	int64		index_bytes;
	bool		throttled;
} KeySummary;

/* All zero if no read has used this key yet.  Takes the stream's lock. */
extern KeySummary api_key_summary(const GroupTarget *gt, const OrderKey *key);

#endif							/* STREAM_KEY_SUMMARY_H */
