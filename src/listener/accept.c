/*
 * accept.c
 *	  The listening sockets, and the limit on clients.
 */
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "listener/listener.h"
#include "listener/settings.h"

#define SOCKETS_MAX			64
#define CLIENTS_MAX			10000
#define ACCEPTS_PER_EVENT	64
#define SPARE_FILES			(SOCKETS_MAX + 32)
#define FILES_PER_BACKEND	3
#define ACCEPT_PAUSE_MS		100
#define FULL_LOG_MS			10000

typedef struct ListenSocket
{
	Watch		watch;
	struct sockaddr_storage address;
} ListenSocket;

static ListenSocket sockets[SOCKETS_MAX];
static int	socket_count;
static int	client_files;		/* descriptors that clients may use */
static int64_t paused_until;

int
accept_max_clients(void)
{
	return client_files < CLIENTS_MAX ? client_files : CLIENTS_MAX;
}

static void
set_option(int fd, int level, int option, int value)
{
	(void) setsockopt(fd, level, option, &value, sizeof(value));
}

static void
watch_sockets(uint32_t events)
{
	for (int i = 0; i < socket_count; i++)
		event_watch(&sockets[i].watch, events);
}

static void
log_full(void)
{
	static int64_t next_time;

	if (next_time > now)
		return;
	next_time = now + FULL_LOG_MS;
	log_message(NULL, "refusing new Redis clients: the port is full with %d", client_count());
}

static void
on_connection(Watch *watch)
{
	for (int i = 0; i < ACCEPTS_PER_EVENT; i++)
	{
		struct sockaddr_storage address;
		socklen_t	length = sizeof(address);
		int			fd = accept4(watch->fd, (struct sockaddr *) &address, &length, SOCK_NONBLOCK);

		if (fd < 0)
		{
			if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
			{
				watch_sockets(0);
				paused_until = now + ACCEPT_PAUSE_MS;
			}
			return;
		}
		if (client_count() >= accept_max_clients() && !client_drop_anonymous())
		{
			log_full();
			(void) !write(fd, REPLY_TOO_MANY_CLIENTS, strlen(REPLY_TOO_MANY_CLIENTS));
			close(fd);
			continue;
		}

		/* The keepalive times are Redis' defaults. */
		set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
		set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
		set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 300);
		set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 100);
		set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
		client_create(fd, (struct sockaddr *) &address, length);
	}
}

void
accept_tick(void)
{
	if (paused_until > now)
		event_wake_at(paused_until);
	else
		watch_sockets(EPOLLIN);
}

/* Returns 0 or an errno. */
static int
listen_on_address(const struct addrinfo *address)
{
	int			fd;

	for (int i = 0; i < socket_count; i++)
		if (memcmp(&sockets[i].address, address->ai_addr, address->ai_addrlen) == 0)
			return 0;
	if (socket_count == SOCKETS_MAX)
		return EMFILE;
	fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return errno;
	set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
	if (address->ai_family == AF_INET6)
		set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
	if (bind(fd, address->ai_addr, address->ai_addrlen) != 0 || listen(fd, CLIENTS_MAX) != 0)
	{
		int			error = errno;

		close(fd);
		return error;
	}
	sockets[socket_count].watch = (Watch) {.fd = fd, .handler = on_connection};
	memcpy(&sockets[socket_count++].address, address->ai_addr, address->ai_addrlen);
	return 0;
}

/* A name may include addresses that this machine lacks, such as ::1 without IPv6. */
static void
listen_on_host(const char *host, const char *port)
{
	struct addrinfo hints = {.ai_flags = AI_PASSIVE, .ai_socktype = SOCK_STREAM};
	struct addrinfo *addresses;
	bool		listening = false;
	int			error = getaddrinfo(strcmp(host, "*") == 0 ? NULL : host, port, &hints, &addresses);

	if (error != 0)
		log_fatal("could not resolve \"%s\" of stream.redis_address: %s",
				  host, gai_strerror(error));
	for (struct addrinfo *address = addresses; address != NULL; address = address->ai_next)
	{
		error = listen_on_address(address);
		if (error != 0 && error != EADDRNOTAVAIL && error != EAFNOSUPPORT)
		{
			listening = false;
			break;
		}
		listening |= error == 0;
	}
	freeaddrinfo(addresses);
	if (!listening)
		log_fatal("could not listen for Redis clients on \"%s\", port %s: %s",
				  host, port, strerror(error));
}

static void
raise_file_limit(void)
{
	int			reserved = SPARE_FILES + FILES_PER_BACKEND * setting_int("backends");
	rlim_t		wanted = (rlim_t) CLIENTS_MAX + reserved;
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		log_fatal("Redis listener could not read its limit of open files: %s", strerror(errno));
	limit.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted;
	client_files = (int) limit.rlim_cur - reserved;
	if (setrlimit(RLIMIT_NOFILE, &limit) != 0 || client_files < 1)
		log_fatal("Redis listener needs a limit of more than %d open files", reserved);
}

void
accept_init(void)
{
	const char *port = setting("stream.redis_port");

	raise_file_limit();
	for (int i = 0; setting_item("address", i) != NULL; i++)
		listen_on_host(setting_item("address", i), port);
	watch_sockets(EPOLLIN);
	log_message(accept_max_clients() < CLIENTS_MAX ?
				"Raise the server's hard limit of open files to allow more clients." : NULL,
				"listening for Redis clients on port %s (listener PID %d, at most %d clients)",
				port, (int) getpid(), accept_max_clients());
}
