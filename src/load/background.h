/*
 * background.h
 *	  Loading a database for background work, and keeping that work out of restores.
 */
#ifndef STREAM_BACKGROUND_H
#define STREAM_BACKGROUND_H

#include "load/load.h"

/* Load the streams, unless there can be nothing to do, and request the tasks they need. */
extern void journal_load_in_background(Db *db);

/* The streams are loaded: request the tasks they need. */
extern void journal_schedule_tasks(Db *db);

/* Raise 55000 if a restore may have more rows to write. */
extern void journal_require_restored(Db *db);

/* Db.last_change of a loaded database.  Commits before the load count as ending at that time. */
extern XLogRecPtr journal_last_change(Db *db);

#endif							/* STREAM_BACKGROUND_H */
