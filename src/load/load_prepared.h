/*
 * load_prepared.h
 *	  Loading the transactions of stream.prepared.
 */
#ifndef STREAM_LOAD_PREPARED_H
#define STREAM_LOAD_PREPARED_H

#include "journal/prepared_table.h"
#include "load/load.h"

/* Prepared transactions take up their reservations again.  Call it after load_journal. */
extern void load_prepared(Loader *ld);

/* A transaction as the loader has read it; its payload is in ld->payload. */
typedef struct StoredPrepared
{
	PreparedInfo info;
	int32		npieces;
	bool		applied;		/* by the standby that this server was */
	Size		size;
	ItemPointerData tid;		/* of its last row */
} StoredPrepared;

/* Rebuilds its change sets.  Set by the transaction layer, which load_prepared cannot call. */
extern void (*prepared_recover) (Loader *ld, const StoredPrepared *stored);

#endif							/* STREAM_LOAD_PREPARED_H */
