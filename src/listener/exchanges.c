/*
 * exchanges.c
 *	  The listener's end of the exchange sockets (wire/exchange.h).
 *
 * A backend connects during its first exchange, and is recognised by its process ID.  An exchange
 * is finished when EXCHANGE_END has arrived and the CALL has returned, unless that continues.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "listener/listener.h"
#include "listener/settings.h"

#define READS_PER_EVENT	16

/* A commit that hangs reports nothing. */
#define LONG_EXCHANGE_MS	500

static Watch exchange_socket;

/* A failure shows later, as the end of the socket. */
static void
flush(Backend *backend)
{
	if (backend->channel.fd < 0)
		return;
	if (backend->output.failed)
		(void) shutdown(backend->channel.fd, SHUT_RDWR);
	else
		(void) buffer_write(&backend->output, backend->channel.fd);
	event_watch(&backend->channel, EPOLLIN | (backend->output.length > 0 ? EPOLLOUT : 0));
}

/* Begin a message, to which the caller appends so many more bytes. */
static void
put_start(Backend *backend, ExchangeMessage type, const ExchangeStart *start, size_t more)
{
	ExchangeHeader header = {type, (uint32_t) (sizeof(ExchangeStart) + more)};

	(void) buffer_reserve(&backend->output, sizeof(header) + header.length);
	buffer_append(&backend->output, &header, sizeof(header));
	buffer_append(&backend->output, start, sizeof(ExchangeStart));
}

void
exchange_set_blocked(Backend *backend, bool blocked)
{
	quota_count(backend, 0, blocked - backend->blocked, 0);
	backend->blocked = blocked;
	backend->waits_for_lock = false;
	backend->long_at = NEVER;
}

void
exchange_cancel_wait(Backend *backend)
{
	exchange_set_blocked(backend, false);
	buffer_append(&backend->output, &(ExchangeHeader) {EXCHANGE_CANCEL_WAIT, 0},
				  sizeof(ExchangeHeader));
	flush(backend);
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
		.backends = server->backends - server->closing,
		.max_backends = server->limit,
	};

	return info;
}

static void
note_start(Backend *backend)
{
	backend->started = true;
	backend->long_at = now + LONG_EXCHANGE_MS;
}

/*
 * Puts the exchange's commands into the backend's output: those of a whole round if the client
 * leads one, or else only its own.  The caller must flush the output.
 */
static void
start_serving(Backend *backend, ExchangeStart *start)
{
	Client	   *client = backend->client;
	size_t		round_length;

	start->started = !backend->returned;
	client->permit = client->request.permit;
	client->state.database_denied = client->permit.database != client->state.database;
	start->client = client->state;
	round_length = rounds_start(backend, start);
	if (round_length > 0)
	{
		put_start(backend, EXCHANGE_ROUND, start, round_length);
		rounds_put_inputs(backend);
		return;
	}
	start->singly = client->alone == 0 ? 1 : client->may_wait ? (uint32_t) client->alone : 0;
	start->gate = client->wait.gate;
	client->may_wait = false;
	client->rings_before = parking_rings();
	start->arrived = client->arrived;
	start->arrived_us = client->arrived_us;
	start->listener = listener_info();
	put_start(backend, EXCHANGE_SERVE, start, unit_offer(client));
	unit_put(client, &backend->output);
	if (backend->output.failed)
		client_drop(client, REASON_MEMORY);
}

/*
 * Gives the backend to a client, and sends it either the client's commands or a check of its
 * login.  The client must have left the pool's queue.  If the backend's CALL has returned, this
 * sends the next one.
 */
void
exchange_start(Backend *backend, Client *client)
{
	const Request *request = &client->request;
	ExchangeStart start;

	pool_set_phase(backend, BACKEND_IN_EXCHANGE);
	backend->client = client;
	backend->started = false;
	backend->replying = NULL;
	backend->may_last = client_may_hold_backend(client);
	client->backend = backend;
	client_set_phase(client, CLIENT_IN_BACKEND);

	memset(&start, 0, sizeof(start));
	start.new_login = request->needs_login;
	start.role_version = request->permit.role_version;
	memcpy(start.peer, client->peer, sizeof(start.peer));
	if (request->purpose == PURPOSE_EXCHANGE && !request->only_check && !backend->new_login)
		start_serving(backend, &start);
	else
	{
		size_t		length = request->needs_login ? request->credential->password.length : 0;

		put_start(backend, EXCHANGE_CHECK, &start, length);
		buffer_append(&backend->output, request->credential->password.data, length);
	}
	if (start.started && !backend->output.failed)
		note_start(backend);
	flush(backend);
	if (backend->returned)
		backend_call(backend);
}

static bool
peek_header(const Backend *backend, ExchangeHeader *header)
{
	if (backend->reply_left > 0 || backend->input.length < sizeof(ExchangeHeader))
		return false;
	memcpy(header, backend->input.data, sizeof(ExchangeHeader));
	return true;
}

/* Move what has arrived of a reply to its client. */
static void
pass_reply(Backend *backend)
{
	size_t		length = backend->input.length < backend->reply_left ? backend->input.length
		: backend->reply_left;

	if (length == 0)
		return;
	unit_add_reply(backend->replying, backend->input.data, length);
	buffer_consume(&backend->input, length);
	backend->reply_left -= length;
}

/* Handle the messages before EXCHANGE_END. */
static void
handle_messages(Backend *backend)
{
	ExchangeHeader header;

	pass_reply(backend);
	while (backend->client != NULL && peek_header(backend, &header) && header.type != EXCHANGE_END)
	{
		buffer_consume(&backend->input, sizeof(header));
		if (header.type == EXCHANGE_STARTED)
			note_start(backend);
		else if (header.type == EXCHANGE_LEAVING)
			backend->started = false;
		else if (header.type == EXCHANGE_LOCK_WAIT)
		{
			exchange_set_blocked(backend, true);
			backend->waits_for_lock = true;
			backend->client->may_wait = true;
			parking_excuse(backend->client);
		}
		else
		{
			Assert(header.type == EXCHANGE_REPLY);
			backend->replying = rounds_next_client(backend, backend->replying);
			backend->reply_left = header.length;
			unit_begin_reply(backend->replying, header.length);
			pass_reply(backend);
		}
	}
}

/*
 * Separates the backend from its client, and passes the exchange's outcome on to the round, the
 * login or the client.  Also records what the backend has reported of the role's admission and
 * connection limits.  `rest` is the part of the message that follows `end`.
 */
static void
end_exchange(Backend *backend, const ExchangeEnd *end, const char *rest, size_t length)
{
	Client	   *client = backend->client;
	Quota	   *pool = quota_of(QUOTA_POOL, backend->role, backend->database);
	bool		new_login = backend->new_login;
	Permit		permit = {
		new_login ? backend->generation : client->request.permit.generation,
		backend->database, end->role_version
	};

	exchange_set_blocked(backend, false);
	backend->client = NULL;
	backend->new_login = false;
	client->backend = NULL;
	client_set_phase(client, CLIENT_IDLE);
	if (end->outcome == EXCHANGE_REFUSED || (new_login && end->outcome == EXCHANGE_STALE))
		backend->expires_at = now;
	else
	{
		quota_of(QUOTA_ROLE, backend->role, backend->database)->limit = end->role_limit;
		quota_of(QUOTA_DATABASE, backend->role, backend->database)->limit = end->database_limit;
	}
	if (end->outcome == EXCHANGE_REFUSED && !new_login)
		pool_expire_role(backend->role, backend->database);
	else if (end->outcome != EXCHANGE_REFUSED && end->outcome != EXCHANGE_STALE)
	{
		pool->confirmed = permit;
		pool->confirmed_at = now;
	}
	rounds_possible = !end->on_standby;

	if (end->outcome == EXCHANGE_ANSWERED)
	{
		rounds_finish(backend, client, end, rest);
		return;
	}
	rounds_abort(backend, false);
	if (end->outcome == EXCHANGE_ADMITTED)
		login_admitted(client, &permit, new_login);
	else if (end->outcome == EXCHANGE_REFUSED && new_login)
		login_refused(client);
	else if (end->outcome == EXCHANGE_REFUSED || end->outcome == EXCHANGE_STALE)
		login_stale(client);
	else
		client_end_exchange(client, end, rest, length);
}

/* Finish the exchange if it is complete. */
void
exchange_finish(Backend *backend)
{
	ExchangeHeader header;
	ExchangeEnd end;
	const char *payload;

	if (backend->client == NULL || !peek_header(backend, &header) ||
		backend->input.length < sizeof(header) + header.length)
		return;
	payload = backend->input.data + sizeof(header);
	memcpy(&end, payload, sizeof(end));
	if (!backend->returned && !end.call_continues)
		return;
	end_exchange(backend, &end, payload + sizeof(end), header.length - sizeof(end));
	buffer_consume(&backend->input, sizeof(header) + header.length);
	pool_release(backend);
}

/* Handle all that a failed backend has sent, to learn whether commands may have run. */
void
exchange_drain(Backend *backend)
{
	while (backend->channel.fd >= 0 && buffer_read(&backend->input, backend->channel.fd) == IO_DONE)
		handle_messages(backend);
	backend->returned = true;
	backend->expires_at = now;
	exchange_finish(backend);
}

static void
on_channel(Watch *watch)
{
	Backend    *backend = OWNER(Backend, channel, watch);

	for (int i = 0; i == 0 || (i < READS_PER_EVENT && backend->reply_left > 0); i++)
	{
		IoResult	result = buffer_read(&backend->input, watch->fd);

		if (result == IO_CLOSED || backend->input.failed)
		{
			backend_lost(backend);
			return;
		}
		if (result == IO_AGAIN)
			break;
		handle_messages(backend);
	}
	flush(backend);
	exchange_finish(backend);

	/* Between exchanges, only EXCHANGE_LEAVING arrives. */
	if (backend->phase == BACKEND_IDLE && backend->input.length > 0)
		backend_close(backend);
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
	if (backend == NULL || backend->phase != BACKEND_IN_EXCHANGE || backend->channel.fd >= 0)
	{
		close(fd);
		return;
	}
	backend->channel = (Watch) {.fd = fd, .handler = on_channel};
	flush(backend);
}

void
exchanges_init(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = EXCHANGE_SOCKET_PATH};
	int			fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);

	(void) umask(0177);
	(void) unlink(EXCHANGE_SOCKET_PATH);
	if (fd < 0 || bind(fd, (struct sockaddr *) &address, sizeof(address)) != 0 ||
		listen(fd, SOMAXCONN) != 0)
		log_fatal("Redis listener could not create socket \"%s\": %s",
				  EXCHANGE_SOCKET_PATH, strerror(errno));
	exchange_socket = (Watch) {.fd = fd, .handler = on_backend_connection};
	event_watch(&exchange_socket, EPOLLIN);
}
