/*
 * slow_network.c
 *	  A proxy for PostgreSQL's Unix socket that delays each direction by half of ROUND_TRIP_MS.
 *
 *	slow_network OWN_SOCKET SERVER_SOCKET
 *
 * For each byte on its input it prints the round trips (ReadyForQuery messages) and the logins so
 * far.  It ends with its input.  Node's timers are too coarse for this job.
 */
#include <err.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#ifndef ROUND_TRIP_MS
#define ROUND_TRIP_MS 1
#endif
#define SECOND_NS	1000000000L
#define HEADER_SIZE	5			/* a message's type, and its length without the type */
#define MAX_EVENTS	64

/* One side of a connection.  It is never freed, since packets may still point to it. */
struct Side
{
	int			fd;				/* -1: closed */
	struct Side *peer;
	bool		is_server;
	uint32_t	seen;			/* bytes of the server's current message */
	uint32_t	length;
};

struct Packet
{
	struct Packet *next;
	struct Side *to;
	int64_t		due;
	size_t		size;			/* 0: the sender has closed */
	char		data[];
};

static struct Packet *first;
static struct Packet *last;
static int	poller;
static long round_trips;
static long logins;

static int
checked(int result, const char *call)
{
	if (result < 0)
		err(1, "%s", call);
	return result;
}

static void *
allocate(size_t size)
{
	void	   *memory = calloc(1, size);

	if (memory == NULL)
		err(1, "calloc");
	return memory;
}

static int64_t
now_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * SECOND_NS + now.tv_nsec;
}

static struct Side *
watch(int fd)
{
	struct Side *side = allocate(sizeof(*side));
	struct epoll_event event = {EPOLLIN, {.ptr = side}};

	side->fd = fd;
	checked(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event), "epoll_ctl");
	return side;
}

static int
open_socket(const char *path, bool listens)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int			fd = checked(socket(AF_UNIX, SOCK_STREAM, 0), "socket");

	snprintf(address.sun_path, sizeof(address.sun_path), "%s", path);
	checked((listens ? bind : connect) (fd, (struct sockaddr *) &address, sizeof(address)), path);
	if (listens)
		checked(listen(fd, SOMAXCONN), "listen");
	return fd;
}

static void
accept_client(int listener, const char *server_path)
{
	struct Side *client = watch(checked(accept(listener, NULL, NULL), "accept"));

	client->peer = watch(open_socket(server_path, false));
	client->peer->peer = client;
	client->peer->is_server = true;
	logins++;
}

static void
count_round_trips(struct Side *server, const unsigned char *data, size_t size)
{
	for (size_t i = 0; i < size; i++)
	{
		if (server->seen == 0)
			round_trips += data[i] == 'Z';
		else if (server->seen < HEADER_SIZE)
			server->length = server->length << 8 | data[i];
		server->seen++;
		if (server->seen >= HEADER_SIZE && server->seen > server->length)
			server->seen = server->length = 0;
	}
}

static void
receive(struct Side *from)
{
	static unsigned char buffer[65536];
	ssize_t		got = read(from->fd, buffer, sizeof(buffer));
	size_t		size = got > 0 ? (size_t) got : 0;
	struct Packet *packet = allocate(sizeof(*packet) + size);

	if (size == 0)
	{
		close(from->fd);
		from->fd = -1;
	}
	if (from->is_server)
		count_round_trips(from, buffer, size);
	packet->to = from->peer;
	packet->due = now_ns() + ROUND_TRIP_MS * SECOND_NS / 2000;
	packet->size = size;
	memcpy(packet->data, buffer, size);
	*(first != NULL ? &last->next : &first) = packet;
	last = packet;
}

/* Sends the packets that are due, and sets the timer for the next. */
static void
send_due(int timer)
{
	struct itimerspec next = {0};

	while (first != NULL && first->due <= now_ns())
	{
		struct Packet *packet = first;
		int			fd = packet->to->fd;

		if (fd >= 0 && (packet->size == 0 || write(fd, packet->data, packet->size) < 0))
			shutdown(fd, SHUT_RDWR);
		first = packet->next;
		free(packet);
	}
	if (first != NULL)
	{
		next.it_value.tv_sec = first->due / SECOND_NS;
		next.it_value.tv_nsec = first->due % SECOND_NS;
	}
	checked(timerfd_settime(timer, TFD_TIMER_ABSTIME, &next, NULL), "timerfd_settime");
}

static void
report(void)
{
	char		request;

	if (read(STDIN_FILENO, &request, 1) != 1)
		exit(0);
	dprintf(STDOUT_FILENO, "%ld %ld\n", round_trips, logins);
}

int
main(int argc, char **argv)
{
	const struct Side *listener;
	const struct Side *timer;
	const struct Side *input;

	if (argc != 3)
		errx(2, "usage: slow_network OWN_SOCKET SERVER_SOCKET");
	signal(SIGPIPE, SIG_IGN);
	poller = checked(epoll_create1(0), "epoll_create1");
	listener = watch(open_socket(argv[1], true));
	timer = watch(checked(timerfd_create(CLOCK_MONOTONIC, 0), "timerfd_create"));
	input = watch(STDIN_FILENO);
	for (;;)
	{
		struct epoll_event events[MAX_EVENTS];
		int			n = epoll_wait(poller, events, MAX_EVENTS, -1);

		for (int i = 0; i < n; i++)
		{
			struct Side *side = events[i].data.ptr;

			if (side == input)
				report();
			else if (side == listener)
				accept_client(listener->fd, argv[2]);
			else if (side != timer)
				receive(side);
		}
		send_due(timer->fd);
	}
}
