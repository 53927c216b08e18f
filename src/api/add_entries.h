/*
 * add_entries.h
 *	  The batch form of add_entry, for the other files of this layer.
 */
#ifndef STREAM_API_ADD_ENTRIES_H
#define STREAM_API_ADD_ENTRIES_H

#include "api/api.h"
#include "command/run.h"

/*
 * Adds entries with automatic ids, in as few runs as possible.  Returns how many it has dealt with:
 * fewer than n if the stream is missing and `mkstream` is false.
 */
extern int	add_entries(Db *db, KeyArg key, bool mkstream, NewEntry *entries, int n);

#endif							/* STREAM_API_ADD_ENTRIES_H */
