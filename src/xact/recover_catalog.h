/*
 * recover_catalog.h
 *	  Recovering the streams that a prepared transaction creates or drops.
 *
 * Its payload does not mention either, but its rows in stream.catalog do.  It drops only streams
 * that have expired, to create others under their names.
 */
#ifndef STREAM_XACT_RECOVER_CATALOG_H
#define STREAM_XACT_RECOVER_CATALOG_H

#include "load/load.h"
#include "store/prepared.h"
#include "xact/pend.h"

/*
 * Find out what the transaction does to the stream, which is p->ss if the loader has found it.
 * If it creates the stream, p->ss is a new one afterwards.
 */
extern void recover_catalog(Loader *ld, int64 stored_id, Pend *p);

/* Make the stream and p->part as they were at PREPARE TRANSACTION.  Stream lock held exclusive. */
extern void recover_catalog_register(const Pend *p, TransactionId xid);

/* An error came before that. */
extern void recover_catalog_abandon(const Pend *p);

/* All sets are rebuilt: let each dropped stream pass its name on. */
extern void recover_catalog_heirs(Prepared *pr);

#endif							/* STREAM_XACT_RECOVER_CATALOG_H */
