/*
 * limits.c
 *	  Clients that take too long or hold too much.
 *
 * No client is closed for being slow.  One is closed if it does not log in, if it has left and
 * its commands find no backend, if its login ends during a reply, or if memory is short.
 */
#include "listener/listener.h"

#define REVIEW_MS	250

/* Of a pool's clients with unsent replies, first one has its login checked, and then all. */
#define CHECK_ONE_MS	750
#define CHECK_ALL_MS	1250

static int64_t next_review = NEVER;
static int64_t last_review;

void
limits_review_at(int64_t time)
{
	if (time < last_review + REVIEW_MS)
		time = last_review + REVIEW_MS;
	if (time < next_review)
		next_review = time;
	event_wake_at(next_review);
}

/* A client that needs no AUTH may stay silent, so the default user is tried before closing. */
static void
review_anonymous(Client *client)
{
	if (client->deadline > now || client->phase == CLIENT_IN_BACKEND ||
		(client->phase == CLIENT_IDLE && client->output.length == 0 &&
		 login_as_default_user(client)) ||
		(client->phase == CLIENT_WAITING && client->request.purpose == PURPOSE_DEFAULT_USER &&
		 client->input.length == 0))
		limits_review_at(client->deadline);
	else
		client_drop(client, "it has not logged in within authentication_timeout");
}

static void
check_login(Client *client)
{
	Quota	   *pool = quota_of(QUOTA_POOL, client->identity.role, client->permit.database);
	int64_t		age = now - pool->confirmed_at;

	if (client->permit.generation == login_generation() &&
		login_same_permit(&client->permit, &pool->confirmed) &&
		(age < CHECK_ONE_MS || (age < CHECK_ALL_MS && pool->check_asked_at == now)))
		return;
	pool->check_asked_at = now;
	login_request_exchange(client);
	client->request.only_check = true;
}

static void
review_logged_in(Client *client)
{
	if (client->left_at == 0 && client->output.length == 0)
		return;
	limits_review_at(now);
	if (client->output.length > 0 && client->phase == CLIENT_IDLE)
		check_login(client);
	else if (client->output.length == 0 && client->left_at + LEFT_MS <= now &&
			 client->arrived_us / 1000 + LEFT_MS <= now &&
			 (client->phase == CLIENT_WAITING || client->joined != NULL))
		client_drop(client, "it has disconnected, and its command has found no backend");
}

static void
review_each(struct ClientList *list, void (*review) (Client *client))
{
	Client	   *next;

	for (Client *client = TAILQ_FIRST(list); client != NULL; client = next)
	{
		next = TAILQ_NEXT(client, member);
		review(client);
	}
}

/* Close the client that holds most, if memory is short.  Anonymous ones hold very little. */
static bool
shed(void)
{
	Client	   *largest = NULL;
	size_t		most = 0;
	size_t		held = 0;

	for (Client *client = TAILQ_FIRST(&logged_in_clients); client != NULL;
		 client = TAILQ_NEXT(client, member))
	{
		held += buffer_held(&client->input) + buffer_held(&client->output);
		if (client->input.capacity + client->output.capacity > most)
		{
			most = client->input.capacity + client->output.capacity;
			largest = client;
		}
	}
	if (largest == NULL || (held <= memory_limit && memory_suffices(most)))
		return false;
	client_drop(largest, "the listener is short of memory, and this client holds most");
	return true;
}

void
limits_enforce(void)
{
	while (memory_is_short)
		memory_is_short = shed();
	if (next_review <= now)
	{
		next_review = NEVER;
		last_review = now;
		review_each(&anonymous_clients, review_anonymous);
		review_each(&logged_in_clients, review_logged_in);
	}
	event_wake_at(next_review);
}
