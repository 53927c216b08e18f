/*
 * palloc.c
 *	  Lets ASan watch the extension's palloc chunks, in a server that was built without it.
 *
 * ASan sees only malloc's blocks.  A memory context puts many small chunks into one block, but
 * gives a large chunk a block of its own.  So the linker's --wrap sends the extension's requests
 * here, where they are padded until they are large, and the padding is poisoned.  An overrun by one
 * byte is then reported, and so is a use after pfree or after a reset of the context.
 */
#include "postgres.h"

#include <sanitizer/asan_interface.h>

#include "utils/memutils.h"

#define LARGE		(ALLOCSET_SEPARATE_THRESHOLD + 8)
#define PAD_MIN		64

/* New chunks begin with this many bytes of garbage, so that a read before the first write shows. */
#define GARBAGE		65536

/* GetMemoryChunkSpace counts a header of at most this size. */
#define HEADER		16

/* NOLINTBEGIN(*-reserved-identifier): the linker chooses these names. */
#define WRAP(type, name, arguments) \
	extern type __real_##name arguments; \
	extern type __wrap_##name arguments; \
	type __wrap_##name arguments

static Size
padded(Size size)
{
	return size > MaxAllocSize - PAD_MIN ? size : Max(size + PAD_MIN, LARGE);
}

static void *
poison_padding(void *chunk, Size size)
{
	ASAN_POISON_MEMORY_REGION((char *) chunk + size, padded(size) - size);
	return chunk;
}

static void *
allocate(MemoryContext context, Size size, int flags)
{
	void	   *chunk = MemoryContextAllocExtended(context, padded(size), flags & ~MCXT_ALLOC_ZERO);

	if (chunk == NULL)
		return NULL;
	if (flags & MCXT_ALLOC_ZERO)
		memset(chunk, 0, size);
	else
		memset(chunk, 0xA5, Min(size, GARBAGE));
	return poison_padding(chunk, size);
}

WRAP(void *, palloc, (Size size))
{
	return allocate(CurrentMemoryContext, size, 0);
}

WRAP(void *, palloc0, (Size size))
{
	return allocate(CurrentMemoryContext, size, MCXT_ALLOC_ZERO);
}

WRAP(void *, palloc_extended, (Size size, int flags))
{
	return allocate(CurrentMemoryContext, size, flags);
}

WRAP(void *, MemoryContextAlloc, (MemoryContext context, Size size))
{
	return allocate(context, size, 0);
}

WRAP(void *, MemoryContextAllocZero, (MemoryContext context, Size size))
{
	return allocate(context, size, MCXT_ALLOC_ZERO);
}

WRAP(void *, MemoryContextAllocHuge, (MemoryContext context, Size size))
{
	return allocate(context, size, MCXT_ALLOC_HUGE);
}

/* ASan's realloc always moves a block, and the new one has no poison. */
WRAP(void *, repalloc, (void *chunk, Size size))
{
	return poison_padding(__real_repalloc(chunk, padded(size)), size);
}

WRAP(void *, repalloc_huge, (void *chunk, Size size))
{
	return poison_padding(__real_repalloc_huge(chunk, padded(size)), size);
}

/* The padding must not count towards the extension's own limits on memory. */
WRAP(Size, GetMemoryChunkSpace, (void *chunk))
{
	Size		space = __real_GetMemoryChunkSpace(chunk);
	char	   *padding = __asan_region_is_poisoned(chunk, space - HEADER);

	return padding == NULL ? space : (Size) (padding - (char *) chunk) + HEADER;
}

/* NOLINTEND(*-reserved-identifier) */
