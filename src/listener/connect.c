/*
 * connect.c
 *	  libpq's steps of a login, each in a thread.
 *
 * PQconnectPoll hashes the password as often as the role's SCRAM verifier demands, which the role
 * chooses itself.  That can take minutes, so it must not happen in the event loop.  A thread uses
 * only its step and the connection, and reports its end through a pipe.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "listener/listener.h"

struct ConnectStep
{
	pthread_t	thread;
	bool		has_thread;
	PGconn	   *connection;
	PostgresPollingStatusType status;
	Backend    *backend;		/* NULL once it is abandoned */
	Role	   *role;			/* set then */
};

static Watch finished;
static int	report_fd;

static void *
run_step(void *argument)
{
	ConnectStep *step = argument;

	step->status = PQconnectPoll(step->connection);
	while (write(report_fd, (void *) &argument, sizeof(argument)) < 0 && errno == EINTR)
		continue;
	return NULL;
}

static void
on_finished(Watch *watch)
{
	void	   *report;
	ConnectStep *step;

	if (read(watch->fd, (void *) &report, sizeof(report)) != sizeof(report))
		return;
	step = report;
	if (step->has_thread)
		(void) pthread_join(step->thread, NULL);
	if (step->backend != NULL)
	{
		step->backend->step = NULL;
		backend_stepped(step->backend, step->status);
	}
	else
	{
		PQfinish(step->connection);
		step->role->abandoned_logins--;
		role_release(step->role);
	}
	free(step);
}

void
connect_init(void)
{
	int			fds[2];

	if (pipe2(fds, O_NONBLOCK) != 0)
		log_fatal("Redis listener could not create a pipe: %s", strerror(errno));
	finished = (Watch) {.fd = fds[0], .handler = on_finished};
	report_fd = fds[1];
	event_watch(&finished, EPOLLIN);
}

/* Ends with a later call of backend_stepped. */
void
connect_step(Backend *backend)
{
	ConnectStep *step = allocate(sizeof(ConnectStep));

	/* libpq may replace its socket. */
	event_watch(&backend->sql, 0);
	backend->sql.fd = -1;
	backend->step = step;
	step->backend = backend;
	step->connection = backend->connection;
	step->has_thread = pthread_create(&step->thread, NULL, run_step, step) == 0;
	if (!step->has_thread)
		(void) run_step(step);
}

/* A hash cannot be interrupted, so the step keeps the connection and counts against its role. */
void
connect_abandon(Backend *backend)
{
	ConnectStep *step = backend->step;

	step->backend = NULL;
	step->role = role_acquire(backend->role->name);
	step->role->abandoned_logins++;
	backend->step = NULL;
	backend->connection = NULL;
}
