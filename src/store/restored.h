/*
 * restored.h
 *	  When this server was last restored from a base backup.
 *
 * Its databases keep their OIDs, so only the start of the server shows that they are copies.  The
 * time is kept in a file of the data directory, which later backups and standbys inherit.
 */
#ifndef STREAM_STORE_RESTORED_H
#define STREAM_STORE_RESTORED_H

#include "datatype/timestamp.h"

/* DT_NOBEGIN: never. */
extern TimestampTz strm_restored_at;

/* In the postmaster, before recovery starts. */
extern void strm_restored_detect(void);

#endif							/* STREAM_STORE_RESTORED_H */
