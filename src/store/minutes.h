/*
 * minutes.h
 *	  The counts of the last hour, one slot for each minute in which something happened.
 *
 * The current minute is counted in its owner, so the usual commit allocates nothing.  When it is
 * over, it is appended to a log that grows to at most MINUTES_KEPT slots.  Without memory to grow,
 * the log drops its oldest minute instead.  The stream's lock protects all of it.
 */
#ifndef STREAM_MINUTES_H
#define STREAM_MINUTES_H

#include "engine/arena.h"

#define MINUTES_KEPT	60		/* besides the current one */
#define MINUTE_MS		60000

/* Each kind of slot begins with its minute since 1970; 0: unused. */
typedef struct StreamMinute
{
	uint32		minute;
	uint32		added;
} StreamMinute;

typedef struct GroupMinute
{
	uint32		minute;
	uint32		finished;
	uint32		failed;
	uint32		dead;
	double		latency_ms;		/* the sum over the finished jobs */
} GroupMinute;

/* The backlog at the end of this minute, and of each until the next slot. */
typedef struct BacklogMinute
{
	uint32		minute;
	int64		jobs;			/* -1: not known */
} BacklogMinute;

typedef struct MinuteLog
{
	EngHandle	slots;			/* oldest first; 0: none */
	uint16		n;
	uint16		room;
} MinuteLog;

/* Make `current`, a slot of this size, the one for the server time now_ms.  Cannot fail. */
extern void minutes_advance(MinuteLog *log, void *current, Size size, uint64 now_ms);

/* Append a slot that lies before the minute `now`.  Cannot fail. */
extern void minutes_append(MinuteLog *log, const void *slot, Size size, uint32 now);

/* Copy the log and `current` into room for MINUTES_KEPT + 1 slots; returns how many. */
extern int	minutes_copy(const MinuteLog *log, const void *current, Size size, void *out);

extern void minutes_clear(MinuteLog *log);

#endif							/* STREAM_MINUTES_H */
