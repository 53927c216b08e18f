/*
 * writer.h
 *	  What save.c needs of the segment writer in order to rewrite rows.  save.h has the rest.
 */
#ifndef STREAM_SHELF_WRITER_H
#define STREAM_SHELF_WRITER_H

#include "shelf/save.h"

/* Like save_node, for a node that has a plain row.  That is replaced if the node joins a block. */
extern void save_offer(ShelfWriter *w, int64 stream_id, const SavedNode *node, ItemPointerData tid);

/* Writes the waiting nodes, because a row that stays lies between them and the next. */
extern void save_flush(ShelfWriter *w);

#endif							/* STREAM_SHELF_WRITER_H */
