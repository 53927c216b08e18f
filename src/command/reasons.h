/*
 * reasons.h
 *	  Shortening failure reasons, and erasing those of removed entries.
 */
#ifndef STREAM_COMMAND_REASONS_H
#define STREAM_COMMAND_REASONS_H

#include "command/groups.h"

/* Followed by a number, this ends the reason of a job that has had a serialization failure. */
#define CONFLICT_LINE	"\nCONTEXT: serialization failures in a row: "

/* What to store instead of the reason for `n` jobs that will be retried.  NULL: all of it fits. */
extern char *strm_short_reason(const NackSpec *spec, uint32 n);

/* Clear the committed reasons of pending ids whose entries are gone.  The group may be missing. */
extern void strm_group_erase_reasons(GroupTarget *gt);

#endif							/* STREAM_COMMAND_REASONS_H */
