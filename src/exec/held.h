/*
 * held.h
 *	  Loops and cursors over consuming calls that go on after a commit.
 */
#ifndef STREAM_HELD_H
#define STREAM_HELD_H

#include "utils/portal.h"

#include "api/receipt.h"

/* The portal has stored rows of these receipts.  Each entry is acknowledged once it is fetched. */
extern void held_begin(Portal portal, const List *receipts);

/* A copy in one piece. */
extern ReadNames *read_names_copy(const ReadNames *names, MemoryContext context);

/* Must follow receipt_init, so that its transaction callbacks run first. */
extern void held_init(void);

#endif							/* STREAM_HELD_H */
