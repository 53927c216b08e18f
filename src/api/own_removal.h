/*
 * own_removal.h
 *	  Refusing a read of what its own statement has already removed.
 *
 * A statement that deletes from a table still sees the rows.  Our functions see every earlier call,
 * so a copy that happens to run after the removal would save nothing.  Only the first read of a
 * call is checked, because later ones may be meant to see what the rows before them have removed.
 * If only DELETE has removed entries, that read gets them as from a table, and is not refused.
 */
#ifndef STREAM_API_OWN_REMOVAL_H
#define STREAM_API_OWN_REMOVAL_H

#include "api/jobs.h"

/* Marks the start of a statement, for the arguments named `since`.  There, 0 means no check. */
extern uint64 api_statement_start(void);

/* 55000 if the statement has dropped or renamed the stream. */
extern void api_refuse_own_drop(KeyArg key, uint64 since);

/* 55000 if the statement has removed entries that may have been listed. */
extern void api_refuse_own_jobs(const JobListing *listing, uint64 since);

#endif							/* STREAM_API_OWN_REMOVAL_H */
