/*
 * stream_int.h
 *	  What the files stream*.c share.
 */
#ifndef STREAM_STREAM_INT_H
#define STREAM_STREAM_INT_H

#include "stream.h"

/* A node in its place.  Pointers into the arena hold until the next change. */
typedef struct NodePos
{
	EngHandle	h;
	StreamNode *n;
	StreamId	master;
} NodePos;

/* One node relative to an id; op as in rax_seek. */
static inline bool
node_seek(const Arena *a, const Stream *s, RaxSeek op, StreamId id, NodePos *pos)
{
	uint8_t		key[RAX_KEY_MAX];
	uint64_t	value;

	sid_to_key(id, key);
	if (!rax_seek(a, &s->nodes, op, key, 16, key, NULL, &value))
		return false;
	pos->h = value;
	pos->n = arena_ptr(a, value);
	pos->master = sid_from_key(key);
	return true;
}

/* Which of rising ids are alive, of those that once were entries.  Begin with a and
 * s, the rest zero. */
typedef struct AliveWalk
{
	const Arena *a;
	const Stream *s;
	const StreamNode *node;
	NodeIter	it;
	bool		has;			/* a live entry of the node not looked at yet: */
	StreamId	at;
} AliveWalk;

extern bool is_alive(AliveWalk *w, StreamId id);

/* Counts the entries of ascending ranges.  Begin with a and s, the rest zero. */
typedef struct CountWalk
{
	const Arena *a;
	const Stream *s;
	const StreamNode *node;		/* in which the last range ended; NULL: not known */
	NodeIter	it;				/* behind that range */
} CountWalk;

/* As stream_count. */
extern uint64_t count_range(CountWalk *w, StreamId start, StreamId stop);

/* Is there a live entry between that range and `upto`?  False: there is none, or it is not known. */
extern bool count_finds_more(const CountWalk *w, StreamId upto);

/* The same between `from` and that range, which began at `start`. */
extern bool count_finds_earlier(const CountWalk *w, StreamId from, StreamId start);

/* Put a node in its place, wherever that is.  ENG_CORRUPT: another is there, or
 * nothing of it is alive. */
extern EngStatus stream_place_node(Arena *a, Stream *s, StreamId master, const uint8_t *lp, uint64_t before,
								   ArenaUse use);

/*
 * Like stream_del_unreferenced, for ids that are known to be live, and only as far as they make up
 * the oldest nodes.  Those are freed without being read.  Returns the number of ids deleted.
 */
extern uint32_t stream_del_oldest_nodes(Arena *a, Stream *s, const StreamId *ids, uint32_t n);

/* Free a node; its entries are counted by the caller. */
extern void stream_drop_node(Arena *a, Stream *s, const NodePos *pos);

/* Node maintenance in stream.c, which deletions share with appends. */
extern void stream_move_node(Arena *a, Stream *s, NodePos *pos, EngHandle h);
extern void stream_shrink_node(Arena *a, Stream *s, NodePos *pos);
extern void stream_compact_node(Stream *s, const NodePos *pos);
extern bool stream_is_last_node(const Arena *a, const Stream *s, StreamId master);

#endif							/* STREAM_STREAM_INT_H */
