/*
 * reasons.h
 *	  Erasing the failure reasons of removed entries.
 */
#ifndef STREAM_COMMAND_REASONS_H
#define STREAM_COMMAND_REASONS_H

#include "command/groups.h"

/* Clear the committed reasons of pending ids whose entries are gone.  The group may be missing. */
extern void strm_group_erase_reasons(GroupTarget *gt);

#endif							/* STREAM_COMMAND_REASONS_H */
