/*
 * minutes.c
 *	  The counts of the last hour, one slot for each minute in which something happened.
 */
#include "postgres.h"

#include "store/memory.h"
#include "store/store.h"

static uint32
minute_of(const void *slot)
{
	return *(const uint32 *) slot;
}

static void
grow(MinuteLog *log, Size size)
{
	int			room = Min(Max(2 * log->room, 2), MINUTES_KEPT);
	ArenaUse	use = arena_holding(ARENA_SPARE, strm_spare_size() / 2);	/* for all logs */
	EngHandle	slots = arena_alloc(&StrmArena, room * size, use);

	if (slots == 0)
		return;
	if (log->slots != 0)
	{
		memcpy(STRM_PTR(char, slots), STRM_PTR(char, log->slots), log->n * size);
		arena_free(&StrmArena, log->slots);
	}
	log->slots = slots;
	log->room = (uint16) room;
}

void
minutes_append(MinuteLog *log, const void *slot, Size size, uint32 now)
{
	char	   *slots;

	if (log->n == log->room && log->room < MINUTES_KEPT &&
		(log->n == 0 || minute_of(STRM_PTR(char, log->slots)) + MINUTES_KEPT >= now))
		grow(log, size);
	if (log->room == 0)
		return;
	slots = STRM_PTR(char, log->slots);
	if (log->n == log->room)
		memmove(slots, slots + size, --log->n * size);
	memcpy(slots + log->n++ * size, slot, size);
}

void
minutes_advance(MinuteLog *log, void *current, Size size, uint64 now_ms)
{
	uint32		now = (uint32) (now_ms / MINUTE_MS);

	if (now == minute_of(current))
		return;
	/* A clock that was set back would repeat minutes, so the history starts again. */
	if (now < minute_of(current))
		log->n = 0;
	else if (minute_of(current) != 0)
		minutes_append(log, current, size, now);
	memset(current, 0, size);
	*(uint32 *) current = now;
}

int
minutes_copy(const MinuteLog *log, const void *current, Size size, void *out)
{
	if (log->n > 0)
		memcpy(out, STRM_PTR(char, log->slots), log->n * size);
	memcpy((char *) out + log->n * size, current, size);
	return log->n + (minute_of(current) != 0);
}

void
minutes_clear(MinuteLog *log)
{
	if (log->slots != 0)
		arena_free(&StrmArena, log->slots);
	*log = (MinuteLog) {0};
}
