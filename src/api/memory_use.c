/*
 * memory_use.c
 *	  The shared memory of all databases, by what it takes to free it.
 */
#include "postgres.h"

#include "api/inspect.h"
#include "api/memory_use.h"
#include "store/memory.h"

void
api_memory_use(MemoryEmit emit, void *arg)
{
	MemoryUsage usage;
	uint64		unsaved;

	(void) api_use_for_view("view stream.memory");
	strm_memory_usage(&usage);
	unsaved = usage.savable + usage.tails;
	emit(arg, "cached", usage.evictable);
	emit(arg, "dirty", unsaved);
	emit(arg, "held", usage.held);
	emit(arg, "state", usage.used - Min(usage.used, usage.evictable + unsaved + usage.held));
}
