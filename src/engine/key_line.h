/*
 * key_line.h
 *	  The ids of the undelivered entries of one key, in ascending order, at about five bytes an id.
 *
 * A line is a cache that scans of the stream fill.  It may also have ids that have been delivered
 * or deleted since, which the reader removes as it meets them.  The first id needs no memory, and
 * no removal does.  The caller provides exclusive access.
 */
#ifndef STREAM_KEY_LINE_H
#define STREAM_KEY_LINE_H

#include "arena.h"

typedef struct LineItem
{
	StreamId	after;			/* no entry lies between this and id */
	StreamId	id;
	uint64_t	tenant;			/* takes room only if it differs from KeyLine.home */
} LineItem;

/* All zero bytes are an empty line. */
typedef struct KeyLine
{
	LineItem	head;			/* of a partial line without items, head.id is a lower bound */
	StreamId	resume;			/* a partial line has all its entries up to here */
	EngHandle	first;			/* a ring of blocks, with the items behind the head */
	uint64_t	home;
	uint32_t	nitems;
	uint32_t	partial:1;		/* later ids had no room */
	uint32_t	refused_in:31;	/* the caller's number for the scan in which that happened */
} KeyLine;

/* A position in a line.  Appending leaves it valid. */
typedef uint64_t LineCursor;

#define LINE_START	((LineCursor) 0)

/* The bytes that the blocks of several lines take, and how many they may. */
typedef struct LineBudget
{
	int64_t    *bytes;
	int64_t		hard_limit;		/* for a line's first block */
	int64_t		soft_limit;		/* for the others; a line takes about half of what is left */
} LineBudget;

static inline bool
line_exists(const KeyLine *l)
{
	return l->nitems > 0 || l->partial;
}

/* The item at the cursor, if any.  After that, it can be skipped or removed. */
extern bool line_peek(const Arena *a, const KeyLine *l, LineCursor *at, LineItem *item);
extern void line_skip(const Arena *a, const KeyLine *l, LineCursor *at);
extern void line_remove(Arena *a, KeyLine *l, LineCursor *at, int64_t *bytes);

/* An item about halfway through a line that has items. */
extern LineItem line_middle(const Arena *a, const KeyLine *l);

/* Add an id above all others.  False: it has no room, and the line is partial. */
[[nodiscard]]
extern bool line_append(Arena *a, KeyLine *l, const LineItem *item, const LineBudget *budget);

/* A partial line has no further entry up to this id.  complete: nor any after it. */
extern void line_resume(KeyLine *l, StreamId upto, bool complete);

/* Remove the ids from this one on.  The line is then complete up to there. */
extern void line_cut(Arena *a, KeyLine *l, StreamId from, int64_t *bytes);

#endif							/* STREAM_KEY_LINE_H */
