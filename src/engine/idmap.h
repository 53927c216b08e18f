/*
 * idmap.h
 *	  A map from entry ids to nonzero words, for ids that mostly arrive in ascending order and
 *	  are removed soon.
 *
 * Changing or removing an existing key cannot fail.
 */
#ifndef STREAM_IDMAP_H
#define STREAM_IDMAP_H

#include "rax.h"

/* All zero bytes are an empty map. */
typedef struct IdMap
{
	uint64_t	nkeys;			/* in the array and the overflow tree */
	EngHandle	slots;			/* sorted array of cap slots; [head, tail) is in use */
	uint32_t	head;
	uint32_t	tail;
	uint32_t	cap;
	uint32_t	hint;			/* the slot after the one removed last; may be stale */
	Rax			overflow;
} IdMap;

/* Returns 0 if the id is missing. */
extern uint64_t idmap_get(const Arena *a, const IdMap *m, StreamId id);

/* Returns false, and changes no key, if out of memory. */
extern bool idmap_set(Arena *a, IdMap *m, StreamId id, uint64_t word, ArenaUse use);
extern void idmap_remove(Arena *a, IdMap *m, StreamId id);

/* Advances *id to the first key >= *id.  Returns false if there is none. */
extern bool idmap_from(const Arena *a, const IdMap *m, StreamId *id, uint64_t *word);

/* The highest key, or 0-0. */
extern StreamId idmap_last(const Arena *a, const IdMap *m);
extern void idmap_clear(Arena *a, IdMap *m);

#endif							/* STREAM_IDMAP_H */
