/*
 * groups.h
 *	  Partial aggregation: the groups, and their transition states.
 */
#ifndef STREAM_COLUMN_GROUPS_H
#define STREAM_COLUMN_GROUPS_H

#include "column/memo.h"

/* The entries that groups_add_chunk takes at once. */
#define GROUPS_BATCH	1024

typedef struct Groups Groups;

/* The inputs are the keys, and then the argument and the filter of each aggregate that has them. */
extern Groups *groups_make(Memos *memos, int nkeys, List *aggregates, List *inputs);

/* Begins without entries. */
extern void groups_start(Groups *g);

/* Call this after memos_forget, with the number of entries that the chunk will add. */
extern void groups_begin_span(Groups *g, int entries);

/* These return true if some groups must be taken out before more is added. */
extern bool groups_add_chunk(Groups *g, const uint16 *positions, int n);
extern bool groups_add_row(Groups *g, TupleTableSlot *keys);	/* the scan's current row */

/* After this, all groups can be taken out. */
extern void groups_finish(Groups *g);

/* Puts a group's keys and states into the empty slot.  Returns false if none is due. */
extern bool groups_take(Groups *g, TupleTableSlot *slot);

#endif							/* STREAM_COLUMN_GROUPS_H */
