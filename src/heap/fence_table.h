/*
 * fence_table.h
 *	  The table stream.fence, which has rows while the database refuses changes to streams.
 *
 * The first row has an invalid LSN.  The second follows when no writer is left, and has a position
 * after the last change.  A follower receives both.  xact/fence.c describes the protocol.
 */
#ifndef STREAM_HEAP_FENCE_TABLE_H
#define STREAM_HEAP_FENCE_TABLE_H

#include "access/xlogdefs.h"

typedef struct Fence
{
	bool		raised;
	XLogRecPtr	end;			/* invalid while writers may be left */
} Fence;

/* Reads the latest committed rows. */
extern Fence fence_read(void);

/* As of the invalidation messages that this process has accepted. */
extern bool fence_is_raised(void);

/* Keeps others from changing the table until the transaction ends.  The next two need it. */
extern void fence_lock(void);
extern void fence_insert(XLogRecPtr end);
extern void fence_delete(void);

#endif							/* STREAM_HEAP_FENCE_TABLE_H */
