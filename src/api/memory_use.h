/*
 * memory_use.h
 *	  The shared memory of all databases, by what it takes to free it.
 */
#ifndef STREAM_API_MEMORY_USE_H
#define STREAM_API_MEMORY_USE_H

typedef void (*MemoryEmit) (void *arg, const char *kind, uint64 bytes);

/* Visits every stream and every node in memory. */
extern void api_memory_use(MemoryEmit emit, void *arg);

#endif							/* STREAM_API_MEMORY_USE_H */
