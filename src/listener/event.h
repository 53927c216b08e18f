/*
 * event.h
 *	  The listener's event loop and clock.
 */
#ifndef STREAM_LISTENER_EVENT_H
#define STREAM_LISTENER_EVENT_H

#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>

#define NEVER	INT64_MAX

/* The struct that has `pointer` as its `member`. */
#define OWNER(type, member, pointer)	((type *) ((char *) (pointer) - offsetof(type, member)))

typedef struct Watch
{
	int			fd;				/* -1: none */
	uint32_t	events;
	void		(*handler) (struct Watch *watch);
} Watch;

/* Monotonic milliseconds, as of the last event_wait. */
extern int64_t now;

extern void event_init(void);

/* Set the epoll events to wait for.  With 0, not even errors are reported. */
extern void event_watch(Watch *watch, uint32_t events);
extern void event_close(Watch *watch);

/* Free an object that contains a Watch, once no event can refer to it. */
extern void event_free(void *object);

/* Make the next event_wait return by then. */
extern void event_wake_at(int64_t time);

/* Wait for events and run their handlers. */
extern void event_wait(void);

#endif							/* STREAM_LISTENER_EVENT_H */
