/*
 * main.c
 *	  stream_listener: accepts Redis clients, logs them in, and hands them to backends.
 *
 * The server's supervisor starts this program in the data directory.  It has no shared memory, so
 * its crash disturbs only its own clients.  See docs/internals/redis-port.md.
 */
#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "listener/listener.h"
#include "listener/settings.h"
#include "listener/tls.h"

static void
on_termination(int signal_number)
{
	_exit(0);
}

/* The postmaster signals the supervisor's whole process group. */
static void
set_up_signals(void)
{
	sigset_t	none;

	(void) signal(SIGPIPE, SIG_IGN);
	(void) signal(SIGHUP, SIG_IGN);
	(void) signal(SIGINT, SIG_IGN);
	(void) signal(SIGTERM, on_termination);
	(void) signal(SIGQUIT, on_termination);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

static void
close_inherited_files(void)
{
	DIR		   *files = opendir("/proc/self/fd");
	struct dirent *file;

	if (files == NULL)
	{
		for (int fd = STDERR_FILENO + 1; fd < 1024; fd++)
			close(fd);
		return;
	}
	while ((file = readdir(files)) != NULL)
	{
		int			fd = (int) strtol(file->d_name, NULL, 10);

		if (fd > STDERR_FILENO && fd != dirfd(files))
			close(fd);
	}
	closedir(files);
}

static void
reload(void)
{
	tls_configure();
	login_forget_all();
	pool_revoke_turns();
	parking_wake(NULL, NULL);
}

int
main(void)
{
	struct stat input;

	if (fstat(STDIN_FILENO, &input) != 0 || !S_ISSOCK(input.st_mode))
	{
		(void) fputs("PostgreSQL starts this program when stream.redis_port is set.\n", stderr);
		return 2;
	}
	set_up_signals();
	close_inherited_files();
	event_init();
	settings_init(reload, parking_ring);
	login_init();
	quota_init();
	connect_init();
	turns_init();
	accept_init();
	tls_configure();
	for (;;)
	{
		event_wait();
		accept_tick();
		tls_tick();
		client_tick();
		client_run_ready();
		rounds_schedule();
		parking_schedule();
		pool_schedule();
	}
}
