/*
 * rounds.c
 *	  Commands of several clients in one turn.
 *
 * When many clients of a role are busy, a turn for each would cost more than its command, and a WAL
 * flush could serve only as many as there are backends.  So their short commands go to a backend
 * together, as a *round*, which is one transaction (resp/batch.c):
 *
 * 1. A client joins the queue of its role and database for writes, or that for reads.
 * 2. When the queue's next round is due, its first client asks for a turn as the *leader*.
 * 3. The turn takes the input of the leader, and of the others whose login is the same.
 * 4. After the commit, each gets its replies.  One whose first command was not answered, because
 *	  it would wait or is not short, gets a turn of its own.
 *
 * Only the backend decides what may share.  The listener goes by the first command's name.
 */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "listener/listener.h"

/* Fewer busy clients are faster in turns of their own. */
#define CROWD			4
#define CROWDED_MS		100

/* One slow round does not hold up its queue, but rounds that hang do not fill the pool either. */
#define OVERTAKE_MS		100
#define RUNNING_MAX		2

/* About as much as the backend takes in one transaction. */
#define WRITERS_MAX		1000
#define READERS_MAX		64
#define ROUND_BYTES_MAX	((size_t) 1024 * 1024)

#define ARGS_MAX		1024

struct RoundQueue
{
	TAILQ_ENTRY(RoundQueue) link;
	Role	   *role;
	int			database;
	bool		writes;
	struct ClientList clients;
	int			length;
	bool		has_leader;
	int			running;
	int			started_with;	/* clients in the last round */
	int64_t		started_at;
	int64_t		crowded_until;
};

TAILQ_HEAD(RoundQueues, RoundQueue);

static struct RoundQueues queues = TAILQ_HEAD_INITIALIZER(queues);

/* --- joining --- */

static bool
is_one_of(RespArg name, const char *const *names)
{
	while (*names != NULL && !resp_arg_is(name, *names))
		names++;
	return *names != NULL;
}

static bool
ends_with_exec(const Buffer *input)
{
	static const char exec[] = "EXEC\r\n";
	size_t		length = strlen(exec);

	return input->length > length &&
		strncasecmp(input->data + input->length - length, exec, length) == 0;
}

/* Is the first command complete, and likely to be answered in a round?  Sets *writes if so. */
static bool
looks_shareable(const Buffer *input, bool *writes)
{
	static const char *const writing[] = {
		"XADD", "XACK", "XACKDEL", "XDEL", "XDELEX", "XTRIM", "EXPIRE", "PEXPIRE", NULL
	};
	static const char *const reading[] = {"XREADGROUP", "XLEN", "PING", NULL};
	static RespArg argv[ARGS_MAX];
	static char scratch[BUFFER_READ_SIZE];
	RespParser	parser = {0};

	if (resp_scan(&parser, input->data, input->length,
				  (RespLimits) {ARGS_MAX, sizeof(scratch)}) != RESP_COMPLETE || parser.argc == 0)
		return false;
	resp_split(&parser, input->data, argv, scratch);
	*writes = is_one_of(argv[0], writing) ||
		(resp_arg_is(argv[0], "MULTI") && ends_with_exec(input));
	return *writes || is_one_of(argv[0], reading);
}

static bool
serves(const RoundQueue *queue, const Client *client)
{
	return queue->role == client->identity.role && queue->database == client->state.database;
}

static bool
is_crowded(const Client *client)
{
	const RoundQueue *queue;

	for (queue = TAILQ_FIRST(&queues); queue != NULL; queue = TAILQ_NEXT(queue, link))
	{
		if (serves(queue, client) &&
			(queue->crowded_until > now || queue->length > 0 || queue->has_leader))
			return true;
	}
	return pool_busy_clients(client->identity.role, client->state.database) >= CROWD;
}

static RoundQueue *
get_queue(const Client *client, bool writes)
{
	RoundQueue *queue;

	for (queue = TAILQ_FIRST(&queues); queue != NULL; queue = TAILQ_NEXT(queue, link))
	{
		if (serves(queue, client) && queue->writes == writes)
			return queue;
	}
	queue = allocate(sizeof(RoundQueue));
	queue->role = role_acquire(client->identity.role->name);
	queue->database = client->state.database;
	queue->writes = writes;
	TAILQ_INIT(&queue->clients);
	TAILQ_INSERT_TAIL(&queues, queue, link);
	return queue;
}

/* Queue a client that has input for a round, if that is worthwhile.  A long pipeline is not. */
bool
rounds_offer(Client *client)
{
	bool		needs_turn = client->needs_turn;
	RoundQueue *queue;
	bool		writes;

	client->needs_turn = false;
	if (needs_turn || client->identity.role == NULL || client->handed_back ||
		client->grant.generation != login_generation() ||
		client->grant.database != client->state.database ||
		client->input.length >= BUFFER_READ_SIZE || !looks_shareable(&client->input, &writes) ||
		!is_crowded(client))
		return false;
	queue = get_queue(client, writes);
	client->reads_from_end = false;
	client_set_phase(client, CLIENT_SHARING);
	TAILQ_INSERT_TAIL(&queue->clients, client, link);
	queue->length++;
	return true;
}

static Client *
take_first(RoundQueue *queue)
{
	Client	   *client = TAILQ_FIRST(&queue->clients);

	TAILQ_REMOVE(&queue->clients, client, link);
	queue->length--;
	return client;
}

/* The client no longer leads a queue. */
void
rounds_leave(Client *client)
{
	if (client->leads == NULL)
		return;
	client->leads->has_leader = false;
	if (client->leads->length > 0)
		event_wake_at(now);
	client->leads = NULL;
}

/* Writers need not wait for the last round's flush if they make up as large a round. */
static int64_t
next_round_at(const RoundQueue *queue)
{
	if (queue->running == 0 || (queue->writes && queue->length >= queue->started_with))
		return now;
	return queue->started_at + OVERTAKE_MS;
}

void
rounds_schedule(void)
{
	RoundQueue *next;

	for (RoundQueue *queue = TAILQ_FIRST(&queues); queue != NULL; queue = next)
	{
		next = TAILQ_NEXT(queue, link);
		if (queue->has_leader || queue->running == RUNNING_MAX)
			continue;
		if (queue->length > 0 && next_round_at(queue) > now)
			event_wake_at(next_round_at(queue));
		else if (queue->length > 0)
		{
			Client	   *leader = take_first(queue);

			leader->leads = queue;
			queue->has_leader = true;
			login_request_turn(leader);
		}
		else if (queue->running == 0 && queue->crowded_until <= now)
		{
			TAILQ_REMOVE(&queues, queue, link);
			role_release(queue->role);
			free(queue);
		}
	}
}

/* --- running --- */

static bool
is_same_grant(const Grant *a, const Grant *b)
{
	return a->generation == b->generation && a->database == b->database &&
		memcmp(&a->stamp, &b->stamp, sizeof(RoleStamp)) == 0;
}

static void
put_input(Buffer *inputs, const Client *client)
{
	RoundInput	header;

	memset(&header, 0, sizeof(header));
	header.length = (uint32_t) client->input.length;
	header.protocol = client->state.protocol;
	header.watch_refused = client->state.watch_refused;
	buffer_append(inputs, &header, sizeof(header));
	buffer_append(inputs, client->input.data, client->input.length);
}

/* Clients that came before the crowd would keep their turns and their own flushes for a second. */
static void
note_size(RoundQueue *queue, int clients)
{
	if (clients < CROWD)
		return;
	if (queue->crowded_until <= now)
		pool_end_turns(queue->role, queue->database);
	queue->crowded_until = now + CROWDED_MS;
}

static void
send_to_turn(Client *client)
{
	client->needs_turn = true;
	client_resume(client);
}

/* The backend's client has got a turn.  Returns true if that is a round, with these inputs. */
bool
rounds_start(Backend *backend, TurnStart *start, Buffer *inputs)
{
	Client	   *leader = backend->client;
	RoundQueue *queue = leader->leads;

	if (queue == NULL || leader->grant.database != queue->database)
	{
		rounds_leave(leader);
		return false;
	}
	backend->round = queue;
	TAILQ_INIT(&backend->followers);
	queue->running++;
	queue->started_at = now;
	start->round_writes = queue->writes;
	start->round_clients = 1;
	put_input(inputs, leader);
	while (queue->length > 0 && inputs->length < ROUND_BYTES_MAX &&
		   start->round_clients < (queue->writes ? WRITERS_MAX : READERS_MAX))
	{
		Client	   *client = take_first(queue);

		/* The turn checks only the leader's login. */
		if (!is_same_grant(&client->grant, &leader->grant))
		{
			send_to_turn(client);
			continue;
		}
		TAILQ_INSERT_TAIL(&backend->followers, client, link);
		start->round_clients++;
		put_input(inputs, client);
	}
	queue->started_with = (int) start->round_clients;
	note_size(queue, queue->started_with);
	rounds_leave(leader);
	return true;
}

static Client *
take_follower(Backend *backend)
{
	Client	   *client = TAILQ_FIRST(&backend->followers);

	if (client != NULL)
		TAILQ_REMOVE(&backend->followers, client, link);
	return client;
}

static void
end_round(Backend *backend)
{
	backend->round->running--;
	backend->round = NULL;
}

/* Hand out the replies of TURN_ANSWERED. */
void
rounds_finish(Backend *backend, Client *leader, const TurnEnd *end, const char *rest)
{
	RoundQueue *queue = backend->round;
	const char *reply = rest + end->round_answers * sizeof(RoundAnswer);
	uint32_t	count = 0;

	for (Client *client = leader; client != NULL; client = take_follower(backend), count++)
	{
		if (count < end->round_answers)
		{
			RoundAnswer answer;

			memcpy(&answer, rest + count * sizeof(RoundAnswer), sizeof(answer));
			buffer_consume(&client->input, answer.answered);
			buffer_append(&client->output, reply, answer.reply_length);
			reply += answer.reply_length;
			client->needs_turn = client->may_wait = answer.answered == 0;
			client_note_arrival(client);
		}
		client_resume(client);
	}
	note_size(queue, (int) count + queue->length);
	end_round(backend);
}

/*
 * The backend's turn has ended without answers.  If it was a round, deal with the followers.  Once
 * it has started, nobody knows whether their commands have run.
 */
void
rounds_abort(Backend *backend, bool started)
{
	Client	   *client;

	if (backend->round == NULL)
		return;
	while ((client = take_follower(backend)) != NULL)
	{
		if (started)
		{
			client_log_closing(client, "the backend that it shared has exited");
			client_fail(client, "");
		}
		else
			send_to_turn(client);
	}
	end_round(backend);
}
