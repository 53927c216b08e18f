/*
 * event.c
 *	  The listener's event loop and clock.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "listener/buffer.h"
#include "listener/event.h"
#include "listener/log.h"
#include "wire/clock.h"

#define BATCH_EVENTS	128

int64_t		now;

static int	epoll_fd;
static int64_t wake_at = NEVER;
static Buffer garbage;			/* pointers for event_free */

void
event_init(void)
{
	epoll_fd = epoll_create1(0);
	if (epoll_fd < 0)
		log_fatal("could not create the Redis listener's epoll set: %s", strerror(errno));
	now = monotonic_ms();
}

void
event_watch(Watch *watch, uint32_t events)
{
	struct epoll_event event = {.events = events, .data.ptr = watch};
	int			operation = EPOLL_CTL_MOD;

	if (watch->fd < 0 || events == watch->events)
		return;
	if (events == 0)
		operation = EPOLL_CTL_DEL;
	else if (watch->events == 0)
		operation = EPOLL_CTL_ADD;
	if (epoll_ctl(epoll_fd, operation, watch->fd, &event) != 0)
		log_fatal("Redis listener could not watch a socket: %s", strerror(errno));
	watch->events = events;
}

void
event_close(Watch *watch)
{
	event_watch(watch, 0);
	if (watch->fd >= 0)
		close(watch->fd);
	watch->fd = -1;
}

void
event_free(void *object)
{
	buffer_append(&garbage, (void *) &object, sizeof(object));
}

void
event_wake_at(int64_t time)
{
	if (time < wake_at)
		wake_at = time;
}

static void
collect_garbage(void)
{
	while (garbage.length > 0)
	{
		void	   *object;

		memcpy((void *) &object, garbage.data, sizeof(object));
		free(object);
		buffer_consume(&garbage, sizeof(object));
	}
	buffer_clear(&garbage);
}

void
event_wait(void)
{
	struct epoll_event events[BATCH_EVENTS];
	int			timeout = -1;
	int			n;

	collect_garbage();
	if (wake_at <= now)
		timeout = 0;
	else if (wake_at != NEVER)
		timeout = wake_at - now < INT_MAX ? (int) (wake_at - now) : INT_MAX;
	wake_at = NEVER;
	n = epoll_wait(epoll_fd, events, BATCH_EVENTS, timeout);
	if (n < 0 && errno != EINTR)
		log_fatal("Redis listener could not wait for events: %s", strerror(errno));
	now = monotonic_ms();

	/* Events that are skipped come again. */
	for (int i = 0; i < n && (i == 0 || !memory_is_short); i++)
	{
		Watch	   *watch = events[i].data.ptr;

		/* An earlier handler of this batch may have stopped watching. */
		if (watch->events != 0 && (events[i].events & (watch->events | EPOLLERR | EPOLLHUP)))
			watch->handler(watch);
	}
}
