/*
 * gather.c
 *	  Holding a round back for clients that are about to send their next command.
 *
 * Busy clients come back as soon as they are answered.  A round that starts with the first of them
 * makes the others wait for a whole flush, and the rounds then stay small.  So a pool's next round
 * waits for the clients that its rounds have just answered, for as long as its last round of writes
 * took.  It expects only those that were that quick the last time.  A worker is quick after its
 * acknowledgement and may be slow after its read, so the two are remembered separately.
 */
#include <errno.h>
#include <string.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "listener/listener.h"
#include "wire/clock.h"

#define GATHER_MAX_US	1000

static Watch timer;

static void
on_timer(Watch *watch)
{
	uint64_t	expirations;

	(void) !read(watch->fd, &expirations, sizeof(expirations));
}

void
gather_init(void)
{
	timer = (Watch) {timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK), .handler = on_timer};
	if (timer.fd < 0)
		log_fatal("Redis listener could not create a timer: %s", strerror(errno));
	event_watch(&timer, EPOLLIN);
}

/* A round that began at this time has ended. */
void
gather_begin(Gathering *gathering, bool writes, int64_t started_us)
{
	int64_t		time = monotonic_us();

	if (writes)
		gathering->span_us = time - started_us < GATHER_MAX_US ? time - started_us : GATHER_MAX_US;
	if (gathering->until_us <= time)
		gathering->expected = 0;
	gathering->until_us = time + gathering->span_us;
}

/* That round has answered the client. */
void
gather_note_answer(Gathering *gathering, Pace *pace, bool writes)
{
	pace->due_us = gathering->until_us;
	pace->after_write = writes;
	gathering->expected += pace->is_quick[writes];
}

void
gather_note_return(Gathering *gathering, Pace *pace)
{
	if (pace->due_us == 0)
		return;
	if (pace->is_quick[pace->after_write] && gathering->expected > 0)
		gathering->expected--;
	pace->is_quick[pace->after_write] = monotonic_us() <= pace->due_us;
	pace->due_us = 0;
}

/*
 * Should a round that is ready wait?  *until_us is 0 at first, and then keeps its deadline, so that
 * other rounds cannot prolong the wait.
 */
bool
gather_waits(const Gathering *gathering, int64_t *until_us)
{
	static int64_t alarm_us;
	int64_t		time;

	if (gathering->expected == 0)
		return false;
	if (*until_us == 0)
		*until_us = gathering->until_us;
	time = monotonic_us();
	if (*until_us <= time)
		return false;
	if (alarm_us <= time || alarm_us > *until_us)
	{
		struct itimerspec setting = {.it_value.tv_nsec = (*until_us - time) * 1000};

		alarm_us = *until_us;
		(void) timerfd_settime(timer.fd, 0, &setting, NULL);
	}
	return true;
}
