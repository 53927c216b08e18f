/*
 * redrive.h
 *	  Delivering parked entries and dead letters again.
 */
#ifndef STREAM_API_REDRIVE_H
#define STREAM_API_REDRIVE_H

#include "api/common.h"

/*
 * Redrive up to `count` dead jobs with these ids (no array: any), and return how many.  The group
 * is open for writing.  Only with all_groups do others get a job that has to be appended again.
 */
extern int64 redrive(GroupTarget *gt, IdsArg ids, int64 count, bool all_groups);

#endif							/* STREAM_API_REDRIVE_H */
