/*
 * arena_guard.h
 *	  Guards after the arena's blocks, in a build with STREAM_SANITIZE.
 *
 * ASan cannot watch the arena, because processes share its memory but not ASan's record of it.
 * So a known pattern follows each block, and freeing the block checks it.  Pages lie
 * ARENA_STRETCH times as far apart to make room.  Given a region that much larger, the arena holds
 * as many blocks as in any other build, and reports the same sizes.
 */
#ifndef STREAM_ARENA_GUARD_H
#define STREAM_ARENA_GUARD_H

#include "arena.h"

#include <assert.h>

#ifdef STREAM_SANITIZE
#define GUARD_SIZE		16
#define ARENA_STRETCH	2
#else
#define GUARD_SIZE		0
#define ARENA_STRETCH	1
#endif

#define GUARD_PATTERN	"end of a block."

/* What new and freed blocks are filled with in tests, so that reading them shows. */
#define FILL_NEW		0xA5
#define FILL_FREED		0xDD

static inline void
guard_new_block(const Arena *a, EngHandle h)
{
#if defined(STREAM_SANITIZE) || defined(ENGINE_TEST)
	if (h == 0)
		return;
	memset(arena_ptr(a, h), FILL_NEW, arena_room(a, h));
	memcpy(a->base + h + arena_room(a, h), GUARD_PATTERN, GUARD_SIZE);
#else
	(void) a, (void) h;
#endif
}

static inline void
guard_freed_block(const Arena *a, EngHandle h)
{
#ifdef STREAM_SANITIZE
	assert(memcmp(a->base + h + arena_room(a, h), GUARD_PATTERN, GUARD_SIZE) == 0);
	memset(arena_ptr(a, h), FILL_FREED, arena_room(a, h) + GUARD_SIZE);
#else
	(void) a, (void) h;
#endif
}

#endif							/* STREAM_ARENA_GUARD_H */
