/*
 * client.c
 *	  A client's life between turns: reading, replying, time limits and closing.
 *
 * The listener reads only until the first command is complete, or too large for it to parse.  It
 * runs no command while a reply is unsent, so neither buffer can grow without bound.
 */
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "listener/listener.h"
#include "listener/log.h"
#include "listener/settings.h"
#include "listener/tls.h"
#include "wire/clock.h"

#define TLS_HANDSHAKE_BYTE	0x16
#define COMMANDS_PER_RUN	64
#define KEPT_OUTPUT_MAX		((size_t) 256 * 1024)
#define RECHECK_MS			1000
#define LOGGED_PER_SECOND	100

/* The anonymous ones are in the order of their arrival. */
static struct ClientList anonymous = TAILQ_HEAD_INITIALIZER(anonymous);
static struct ClientList logged_in = TAILQ_HEAD_INITIALIZER(logged_in);
static struct ClientList ready = TAILQ_HEAD_INITIALIZER(ready);
static int	clients;
static int64_t last_id;
static int64_t next_timeout = NEVER;

static inline bool
may_enter(const Client *client, ClientPhase phase)
{
	switch (phase)
	{
		case CLIENT_IDLE:
			return client->phase != CLIENT_IDLE && client->backend == NULL;
		case CLIENT_READY:
			return client->phase == CLIENT_IDLE || client->phase == CLIENT_SHARING ||
				client->phase == CLIENT_UNBLOCKING;
		case CLIENT_WAITING:
			return client->phase == CLIENT_IDLE || client->phase == CLIENT_SHARING ||
				client->phase == CLIENT_PARKED;
		case CLIENT_IN_BACKEND:
			/* it stays there from the connection of a new backend to its first turn */
			return client->backend != NULL &&
				(client->phase == CLIENT_IDLE ||
				 (client->phase == CLIENT_IN_BACKEND && client->backend->new_login));
		case CLIENT_SHARING:
			return client->phase == CLIENT_IDLE && !client->blocked && client->output.length == 0;
		case CLIENT_PARKED:
			return client->phase == CLIENT_IDLE && client->blocked && client->queue != NULL;
		case CLIENT_UNBLOCKING:
			return client->phase == CLIENT_IDLE;
	}
	return false;
}

void
client_set_phase(Client *client, ClientPhase phase)
{
	Assert(may_enter(client, phase));
	client->phase = phase;
}

static struct ClientList *
list_of(const Client *client)
{
	return client->identity.role != NULL ? &logged_in : &anonymous;
}

static void
join_list(Client *client)
{
	TAILQ_INSERT_TAIL(list_of(client), client, member);
	if (client->identity.role != NULL)
		return;
	client->deadline = now + (int64_t) setting_int("authentication_timeout") * 1000;
	if (client->deadline < next_timeout)
		next_timeout = client->deadline;
}

/* Take over the credential.  NULL logs the client out. */
void
client_set_identity(Client *client, Credential *credential)
{
	TAILQ_REMOVE(list_of(client), client, member);
	credential_clear(&client->identity);
	client->grant.generation = 0;
	if (credential != NULL)
	{
		client->identity = *credential;
		*credential = (Credential) {0};
	}
	join_list(client);
}

int
client_count(void)
{
	return clients;
}

Client *
client_find(int64_t id)
{
	Client	   *client;

	for (client = TAILQ_FIRST(&logged_in); client != NULL; client = TAILQ_NEXT(client, member))
	{
		if (client->state.id == id)
			return client;
	}
	return NULL;
}

/* Say why a client is closed that has not asked for it.  A flood of them cannot fill the log. */
void
client_log_closing(const Client *client, const char *reason)
{
	static int64_t second;
	static int	logged;

	if (second != now / 1000)
		logged = 0;
	second = now / 1000;
	if (++logged <= LOGGED_PER_SECOND)
		log_message(logged == LOGGED_PER_SECOND ? "No more are logged in this second." : NULL,
					"closing Redis client %s: %s", client->peer, reason);
}

void
client_close(Client *client)
{
	Assert(client->phase != CLIENT_IN_BACKEND && client->phase != CLIENT_SHARING &&
		   client->phase != CLIENT_UNBLOCKING);
	if (client->phase == CLIENT_READY)
		TAILQ_REMOVE(&ready, client, link);
	else if (client->phase == CLIENT_WAITING)
		pool_dequeue(client);
	parking_clear_blocked(client);
	rounds_leave(client);
	TAILQ_REMOVE(list_of(client), client, member);
	clients--;
	event_close(&client->socket);
	if (client->tunnel != NULL)
		tls_release(client->tunnel, client->identity.role != NULL);
	credential_clear(&client->identity);
	credential_clear(&client->attempt);
	buffer_clear(&client->input);
	buffer_clear(&client->output);
	event_free(client);
}

/* Close the oldest client that has not logged in, if there is one. */
bool
client_drop_anonymous(const Client *spared)
{
	Client	   *client;

	for (client = TAILQ_FIRST(&anonymous); client != NULL; client = TAILQ_NEXT(client, member))
	{
		if (client != spared && client->phase != CLIENT_IN_BACKEND)
		{
			client_log_closing(client, "it has not logged in, and the port is full");
			client_close(client);
			return true;
		}
	}
	return false;
}

/* The client's first command could run from now on. */
void
client_note_arrival(Client *client)
{
	client->arrived = unix_ms();
	client->arrived_us = monotonic_us();
}

/* Is its next turn likely to wait for a lock, or for the client to read? */
bool
client_may_hold_backend(const Client *client)
{
	return client->request.purpose == PURPOSE_TURN && client->leads == NULL &&
		(client->may_wait || client->output.length > 0);
}

/* Continue with a client that is on no phase's list. */
void
client_resume(Client *client)
{
	client_set_phase(client, CLIENT_READY);
	TAILQ_INSERT_TAIL(&ready, client, link);
	event_wake_at(now);
}

/* Send a last reply and close. */
void
client_fail(Client *client, const char *reply)
{
	parking_clear_blocked(client);
	buffer_append_string(&client->output, reply);
	client->closing = true;
	client_resume(client);
}

static void
run(Client *client)
{
	for (int i = 0; i < COMMANDS_PER_RUN; i++)
	{
		IoResult	written = buffer_write(&client->output, client->socket.fd);

		if (written == IO_CLOSED || client->closing)
		{
			client_close(client);
			return;
		}

		/* A backend sends the rest of a round's large reply, and limits how long that may take. */
		if (client->output.length > KEPT_OUTPUT_MAX)
		{
			login_request_turn(client);
			return;
		}
		if (written == IO_AGAIN || client->need_input || client->input.length == 0)
		{
			event_watch(&client->socket, written == IO_AGAIN ? EPOLLOUT : EPOLLIN);
			return;
		}
		if (rounds_offer(client))
			return;
		event_watch(&client->socket, 0);
		commands_run_first(client);
		if (client->phase != CLIENT_IDLE)
			return;
	}
	client_resume(client);
}

/* Clients that become ready meanwhile wait for the next iteration of the main loop. */
void
client_run_ready(void)
{
	Client	   *last = TAILQ_LAST(&ready, ClientList);
	Client	   *client = NULL;

	while (client != last)
	{
		client = TAILQ_FIRST(&ready);
		TAILQ_REMOVE(&ready, client, link);
		client_set_phase(client, CLIENT_IDLE);
		run(client);
	}
}

/* Look at the first byte.  Returns false if the client is to be closed. */
static bool
detect_tls(Client *client)
{
	char		byte;

	if (recv(client->socket.fd, &byte, 1, MSG_PEEK) != 1)
		return true;
	client->has_sent = true;
	if (byte != TLS_HANDSHAKE_BYTE)
		return true;
	if (!accept_make_room_for_tunnel(client))
	{
		client_log_closing(client, "the port has too many open files for TLS");
		return false;
	}
	event_watch(&client->socket, 0);
	client->tunnel = tls_accept(&client->socket.fd, client->peer);
	event_watch(&client->socket, EPOLLIN);
	return client->tunnel != NULL;
}

static void
on_socket(Watch *watch)
{
	Client	   *client = OWNER(Client, socket, watch);
	IoResult	result = IO_DONE;

	if (client->phase == CLIENT_PARKED || (!client->has_sent && !detect_tls(client)))
		result = IO_CLOSED;
	else if (client->phase != CLIENT_IDLE)
	{
		/* A client in a round stays watched until it sends more, which saves two system calls. */
		if (client->phase == CLIENT_SHARING)
			event_watch(watch, 0);
		return;
	}
	else if (client->output.length == 0)
	{
		result = buffer_read(&client->input, watch->fd);
		client_note_arrival(client);
		client->has_sent |= result == IO_DONE;
		client->need_input &= result != IO_DONE;
	}

	if (result == IO_CLOSED)
		client_close(client);
	else if (result == IO_DONE)
		client_resume(client);
}

void
client_create(int fd, const struct sockaddr *address, socklen_t length)
{
	Client	   *client = allocate(sizeof(Client));
	char		port[8] = "";

	(void) getnameinfo(address, length, client->address, sizeof(client->address),
					   port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
	(void) snprintf(client->peer, sizeof(client->peer),
					address->sa_family == AF_INET6 ? "[%s]:%s" : "%s:%s", client->address, port);
	client->socket = (Watch) {.fd = fd, .handler = on_socket};
	client->state = (ClientState) {.id = ++last_id, .protocol = 2};
	clients++;
	join_list(client);
	event_watch(&client->socket, EPOLLIN);
}

/* Take the client back from a backend.  rest is the queue key, then the unanswered input. */
void
client_end_turn(Client *client, const TurnEnd *end, const char *rest, size_t length)
{
	if (end->outcome == TURN_CLOSE)
	{
		client_close(client);
		return;
	}

	/* The client has stayed in a database that refused it, so the next command tries again. */
	if (client->state.database_denied && end->outcome != TURN_HAND_BACK)
		login_forget(client);

	client->state = end->client;
	client_note_arrival(client);
	buffer_clear(&client->output);
	buffer_clear(&client->input);
	buffer_append(&client->input, rest + end->key_length, length - end->key_length);
	client->need_input = end->outcome == TURN_NEED_INPUT;
	client->handed_back = end->outcome == TURN_HAND_BACK;
	if (end->outcome == TURN_PARK)
		parking_park(client, end, rest);
	else
	{
		parking_clear_blocked(client);
		client_resume(client);
	}
}

/* A client that needs no AUTH may stay silent, so the default user is tried before closing. */
static void
time_out(Client *client)
{
	if (client->phase == CLIENT_IN_BACKEND ||
		(client->phase == CLIENT_IDLE && client->output.length == 0 &&
		 login_as_default_user(client)) ||
		(client->phase == CLIENT_WAITING && client->request.purpose == PURPOSE_DEFAULT_USER &&
		 client->input.length == 0))
		client->deadline = now + RECHECK_MS;
	else
	{
		client_log_closing(client, "it has not logged in within authentication_timeout");
		client_close(client);
	}
}

void
client_tick(void)
{
	if (next_timeout <= now)
	{
		Client	   *next;

		next_timeout = NEVER;
		for (Client *client = TAILQ_FIRST(&anonymous); client != NULL; client = next)
		{
			next = TAILQ_NEXT(client, member);
			if (client->deadline <= now)
				time_out(client);
			if (client->deadline > now && client->deadline < next_timeout)
				next_timeout = client->deadline;
		}
	}
	event_wake_at(next_timeout);
}
