/*
 * dump_memory.h
 *	  An allocator for wire/dump.h whose blocks are freed together, as in a memory context.
 */
#ifndef STREAM_DUMP_MEMORY_H
#define STREAM_DUMP_MEMORY_H

#include <stdlib.h>

#define DUMP_BLOCKS_MAX	65536

static void *dump_blocks[DUMP_BLOCKS_MAX];
static size_t dump_nblocks;

static void *
dump_realloc(void *block, size_t size)
{
	size_t		i = dump_nblocks;

	if (block == NULL)
		dump_nblocks++;
	else
		while (dump_blocks[--i] != block)
			;
	if (i == DUMP_BLOCKS_MAX || (dump_blocks[i] = realloc(block, size)) == NULL)
		abort();
	return dump_blocks[i];
}

static void
dump_free_all(void)
{
	while (dump_nblocks > 0)
		free(dump_blocks[--dump_nblocks]);
}

#endif							/* STREAM_DUMP_MEMORY_H */
