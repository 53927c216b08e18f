/*
 * turns.c
 *	  The listener's end of the turn sockets (wire/turn.h).
 *
 * A backend connects during its first turn, and is recognised by its process ID.  A turn is
 * finished when TURN_END has arrived and the CALL has returned, unless that continues.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "listener/listener.h"
#include "listener/log.h"
#include "listener/settings.h"

static Watch turn_socket;

/* Send the first bytes of the output with the client's socket attached. */
static void
send_socket(Backend *backend)
{
	union
	{
		struct cmsghdr header;
		char		space[CMSG_SPACE(sizeof(int))];
	}			control = {0};
	struct iovec vector = {backend->output.data, backend->output.length};
	struct msghdr message = {
		.msg_iov = &vector, .msg_iovlen = 1,
		.msg_control = &control, .msg_controllen = sizeof(control)
	};
	ssize_t		n;

	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_RIGHTS;
	control.header.cmsg_len = CMSG_LEN(sizeof(int));
	memcpy(CMSG_DATA(&control.header), &backend->client->socket.fd, sizeof(int));
	n = sendmsg(backend->channel.fd, &message, 0);
	if (n > 0)
	{
		buffer_consume(&backend->output, n);
		backend->socket_unsent = false;
	}
	else if (errno != EAGAIN && errno != EINTR)
		(void) shutdown(backend->channel.fd, SHUT_RDWR);
}

/* A failure shows later, as the end of the socket. */
static void
flush(Backend *backend)
{
	if (backend->channel.fd < 0)
		return;
	if (backend->socket_unsent)
		send_socket(backend);
	if (!backend->socket_unsent)
		(void) buffer_write(&backend->output, backend->channel.fd);
	event_watch(&backend->channel, EPOLLIN | (backend->output.length > 0 ? EPOLLOUT : 0));
}

static void
put_message(Backend *backend, TurnMessage type, const void *body, size_t length, const Buffer *rest)
{
	TurnHeader	header = {type, (uint32_t) (length + (rest != NULL ? rest->length : 0))};

	buffer_append(&backend->output, &header, sizeof(header));
	buffer_append(&backend->output, body, length);
	if (rest != NULL)
		buffer_append(&backend->output, rest->data, rest->length);
	flush(backend);
}

void
turn_send(Backend *backend, TurnMessage type)
{
	put_message(backend, type, NULL, 0, NULL);
}

void
turn_set_blocked(Backend *backend, bool blocked)
{
	quota_count(backend, 0, blocked - backend->blocked, 0);
	backend->blocked = blocked;
	backend->waits_for_lock = false;
}

/* Have the backend park its client instead of sleeping. */
void
turn_recall(Backend *backend)
{
	if (!backend->waits_for_lock)
		turn_set_blocked(backend, false);
	backend->recalled = true;
	turn_send(backend, TURN_RECALL);
}

static ListenerInfo
listener_info(void)
{
	const Quota *server = quota_of(QUOTA_SERVER, NULL, 0);
	ListenerInfo info = {
		.port = setting_int("stream.redis_port"),
		.databases = database_count,
		.connected_clients = client_count(),
		.max_clients = accept_max_clients(),
		.blocked_clients = parking_blocked_clients(),
		.parked_clients = parking_blocked_clients() - pool_blocked_readers(),
		.backends = server->backends - server->closing,
		.max_backends = server->limit,
	};

	return info;
}

static bool
may_block(const Backend *backend)
{
	return backend->client->unblocker == NULL &&
		quota_has_places(backend->role, backend->database, 1);
}

static void
start_serving(Backend *backend, TurnStart *start)
{
	Client	   *client = backend->client;
	Buffer		rest = {0};

	client->grant = client->request.grant;
	client->state.database_denied = client->grant.database != client->state.database;
	if (rounds_start(backend, start, &rest))
		put_message(backend, TURN_ROUND, start, sizeof(*start), &rest);
	else
	{
		backend->serving = backend->socket_unsent = true;
		backend->recalled = client->blocked && !may_block(backend);
		turn_set_blocked(backend, client->blocked && !backend->recalled);
		client->may_wait = false;
		client->rings_before = parking_rings();
		start->recalled = backend->recalled;
		start->arrived = client->arrived;
		start->arrived_us = client->arrived_us;
		start->client = client->state;
		start->listener = listener_info();
		start->output_length = (uint32_t) client->output.length;
		buffer_append(&rest, client->output.data, client->output.length);
		buffer_append(&rest, client->input.data, client->input.length);
		put_message(backend, TURN_SERVE, start, sizeof(*start), &rest);
	}
	buffer_clear(&rest);
}

void
turn_start(Backend *backend, Client *client)
{
	const Request *request = &client->request;
	TurnStart	start;

	pool_set_phase(backend, BACKEND_IN_TURN);
	backend->client = client;
	backend->serving = backend->socket_unsent = false;
	backend->started = backend->recalled = false;
	backend->may_last = client_may_hold_backend(client);
	backend->hurried_at = INT64_MIN;
	client->backend = backend;
	client_set_phase(client, CLIENT_IN_BACKEND);

	memset(&start, 0, sizeof(start));
	start.new_login = request->needs_login;
	start.stamp = request->grant.stamp;
	memcpy(start.peer, client->peer, sizeof(start.peer));
	if (request->purpose == PURPOSE_TURN && !backend->new_login)
		start_serving(backend, &start);
	else
		put_message(backend, TURN_CHECK, &start, sizeof(start),
					request->needs_login ? &request->credential->password : NULL);
	if (backend->returned)
		backend_call(backend);
}

static void
send_info(Backend *backend)
{
	ListenerInfo info = listener_info();

	put_message(backend, TURN_INFO, &info, sizeof(info), NULL);
}

static void
on_blocked(Backend *backend)
{
	parking_set_blocked(backend->client);
	if (backend->recalled)
		return;
	if (backend->blocked || may_block(backend))
	{
		turn_set_blocked(backend, true);
		parking_leave(backend->client);
	}
	else
		turn_recall(backend);
}

/* Is a whole message at the start of the input? */
static bool
peek_message(const Backend *backend, TurnHeader *header)
{
	if (backend->input.length < sizeof(TurnHeader))
		return false;
	memcpy(header, backend->input.data, sizeof(TurnHeader));
	return backend->input.length - sizeof(TurnHeader) >= header->length;
}

/* Handle the messages before TURN_END. */
static void
handle_messages(Backend *backend)
{
	TurnHeader	header;

	while (backend->client != NULL && peek_message(backend, &header) && header.type != TURN_END)
	{
		buffer_consume(&backend->input, sizeof(header) + header.length);
		if (header.type == TURN_STARTED)
			backend->started = true;
		else if (header.type == TURN_BLOCKED)
			on_blocked(backend);
		else if (header.type == TURN_UNBLOCKED)
		{
			turn_set_blocked(backend, false);
			backend->recalled = false;
			parking_clear_blocked(backend->client);
		}
		else if (header.type == TURN_LOCK_WAIT || header.type == TURN_LOCK_DONE)
		{
			turn_set_blocked(backend, header.type == TURN_LOCK_WAIT);
			backend->waits_for_lock = backend->blocked;
			backend->client->may_wait = true;
			if (backend->waits_for_lock)
				parking_excuse(backend->client);
		}
		else if (header.type == TURN_STALLED || header.type == TURN_SLOW)
			pool_evict(backend, header.type == TURN_STALLED);
		else if (header.type == TURN_ASK_INFO)
			send_info(backend);
	}
}

static void
end_turn(Backend *backend, const TurnEnd *end, const char *rest, size_t length)
{
	Client	   *client = backend->client;
	bool		new_login = backend->new_login;
	Grant		grant = {
		new_login ? backend->generation : client->request.grant.generation,
		backend->database, end->stamp
	};

	turn_set_blocked(backend, false);
	backend->client = NULL;
	backend->new_login = false;
	client->backend = NULL;
	client_set_phase(client, CLIENT_IDLE);
	if (end->outcome == TURN_REFUSED || (new_login && end->outcome == TURN_STALE))
		backend->expires_at = now;
	else
	{
		quota_of(QUOTA_ROLE, backend->role, backend->database)->limit = end->role_limit;
		quota_of(QUOTA_DATABASE, backend->role, backend->database)->limit = end->database_limit;
	}
	if (end->outcome == TURN_REFUSED && !new_login)
		pool_expire_role(backend->role, backend->database);

	if (end->outcome == TURN_ANSWERED)
	{
		rounds_finish(backend, client, end, rest);
		return;
	}
	rounds_abort(backend, false);
	if (end->outcome == TURN_ADMITTED)
		login_admitted(client, &grant, new_login);
	else if (end->outcome == TURN_REFUSED && new_login)
		login_refused(client);
	else if (end->outcome == TURN_REFUSED || end->outcome == TURN_STALE)
		login_stale(client);
	else
		client_end_turn(client, end, rest, length);
}

/* Finish the turn if it is complete. */
void
turn_finish(Backend *backend)
{
	TurnHeader	header;
	TurnEnd		end;
	const char *payload;

	if (backend->client == NULL || !peek_message(backend, &header))
		return;
	payload = backend->input.data + sizeof(header);
	memcpy(&end, payload, sizeof(end));
	if (!backend->returned && !end.call_continues)
		return;
	end_turn(backend, &end, payload + sizeof(end), header.length - sizeof(end));
	buffer_clear(&backend->input);
	pool_release(backend);
}

/* Handle all that a failed backend has sent, to learn whether it has used the client's socket. */
void
turn_drain(Backend *backend)
{
	while (backend->channel.fd >= 0 && buffer_read(&backend->input, backend->channel.fd) == IO_DONE)
		continue;
	handle_messages(backend);
	backend->returned = true;
	backend->expires_at = now;
	turn_finish(backend);
}

static void
on_channel(Watch *watch)
{
	Backend    *backend = OWNER(Backend, channel, watch);

	if (buffer_read(&backend->input, watch->fd) == IO_CLOSED)
	{
		backend_lost(backend);
		return;
	}
	flush(backend);
	handle_messages(backend);
	turn_finish(backend);
}

static void
on_backend_connection(Watch *watch)
{
	int			fd = accept4(watch->fd, NULL, NULL, SOCK_NONBLOCK);
	struct ucred peer;
	socklen_t	length = sizeof(peer);
	Backend    *backend = NULL;

	if (fd < 0)
		return;
	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0)
		backend = pool_find(peer.pid);
	if (backend == NULL || backend->phase != BACKEND_IN_TURN || backend->channel.fd >= 0)
	{
		close(fd);
		return;
	}
	backend->channel = (Watch) {.fd = fd, .handler = on_channel};
	flush(backend);
}

void
turns_init(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = TURN_SOCKET_PATH};
	int			fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

	(void) umask(0177);
	(void) unlink(TURN_SOCKET_PATH);
	if (fd < 0 || bind(fd, (struct sockaddr *) &address, sizeof(address)) != 0 ||
		listen(fd, SOMAXCONN) != 0)
		log_fatal("Redis listener could not create socket \"%s\": %s",
				  TURN_SOCKET_PATH, strerror(errno));
	turn_socket = (Watch) {.fd = fd, .handler = on_backend_connection};
	event_watch(&turn_socket, EPOLLIN);
}
