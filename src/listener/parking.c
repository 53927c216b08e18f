/*
 * parking.c
 *	  Blocked readers without a backend, and CLIENT UNBLOCK.
 *
 * Only part of the backends may sleep in a read, so that producers always get one.  Further
 * readers are parked here, in one queue for each role, database and read.  The head of a queue
 * repeats its read when a backend may sleep again, and otherwise every 100 ms.  If it gets a
 * reply, the next reader follows at once.  At its deadline each reader reads a last time.
 */
#include <stdlib.h>
#include <string.h>

#include "listener/listener.h"
#include "wire/clock.h"

#define POLL_MS			100
#define RUNNERS_MAX		2		/* per pool, so that polls never crowd out other commands */
#define SWEEP_MS		10

#define REPLY_UNBLOCKED "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"

TAILQ_HEAD(QueueList, ReaderQueue);

/* The queues of one role in one database, in the order in which they are due. */
typedef struct QueueSet
{
	TAILQ_ENTRY(QueueSet) link;
	Role	   *role;			/* referenced by the clients */
	int			database;
	int			runners;
	struct QueueList queues;
} QueueSet;

struct ReaderQueue
{
	TAILQ_ENTRY(ReaderQueue) link;
	QueueSet   *set;
	struct ClientList parked;
	Client	   *runner;			/* the former head, while it repeats its read */
	int64_t		due;
	size_t		key_length;
	char		key[];
};

TAILQ_HEAD(SetList, QueueSet);

static struct SetList sets = TAILQ_HEAD_INITIALIZER(sets);
static int	blocked_clients;
static int64_t next_sweep = NEVER;

int
parking_blocked_clients(void)
{
	return blocked_clients;
}

static QueueSet *
get_set(Role *role, int database)
{
	QueueSet   *set;

	for (set = TAILQ_FIRST(&sets); set != NULL; set = TAILQ_NEXT(set, link))
	{
		if (set->role == role && set->database == database)
			return set;
	}
	set = allocate(sizeof(QueueSet));
	set->role = role;
	set->database = database;
	TAILQ_INIT(&set->queues);
	TAILQ_INSERT_TAIL(&sets, set, link);
	return set;
}

static ReaderQueue *
get_queue(const Client *client, const char *key, size_t key_length)
{
	QueueSet   *set = get_set(client->identity.role, client->state.database);
	ReaderQueue *queue;

	for (queue = TAILQ_FIRST(&set->queues); queue != NULL; queue = TAILQ_NEXT(queue, link))
	{
		if (queue->key_length == key_length && memcmp(queue->key, key, key_length) == 0)
			return queue;
	}
	queue = allocate(sizeof(ReaderQueue) + key_length);
	queue->set = set;
	queue->due = now + POLL_MS;
	queue->key_length = key_length;
	memcpy(queue->key, key, key_length);
	TAILQ_INIT(&queue->parked);
	TAILQ_INSERT_TAIL(&set->queues, queue, link);
	return queue;
}

static void
stop_running(ReaderQueue *queue, bool found_nothing)
{
	struct QueueList *queues = &queue->set->queues;

	queue->runner = NULL;
	queue->set->runners--;
	queue->due = found_nothing ? now + POLL_MS : now;
	TAILQ_REMOVE(queues, queue, link);
	if (found_nothing)
		TAILQ_INSERT_TAIL(queues, queue, link);
	else
		TAILQ_INSERT_HEAD(queues, queue, link);
}

/* Empty sets are freed by parking_schedule. */
static void
leave_queue(Client *client, bool found_nothing)
{
	ReaderQueue *queue = client->queue;

	if (queue == NULL)
		return;
	client->queue = NULL;
	if (queue->runner == client)
		stop_running(queue, found_nothing);
	else
	{
		TAILQ_REMOVE(&queue->parked, client, link);
		client_set_phase(client, CLIENT_IDLE);
	}
	if (queue->runner == NULL && TAILQ_EMPTY(&queue->parked))
	{
		TAILQ_REMOVE(&queue->set->queues, queue, link);
		free(queue);
	}
}

/* The client now sleeps in a backend. */
void
parking_leave(Client *client)
{
	leave_queue(client, true);
}

static void
answer_unblocker(Client *target, const char *reply)
{
	if (target->unblocker == NULL)
		return;
	buffer_append_string(&target->unblocker->output, reply);
	target->unblocker->arrived = unix_ms();
	client_resume(target->unblocker);
	target->unblocker = NULL;
}

void
parking_set_blocked(Client *client)
{
	blocked_clients += !client->blocked;
	client->blocked = true;
}

/* The client's read has a reply, or the client is being closed. */
void
parking_clear_blocked(Client *client)
{
	blocked_clients -= client->blocked;
	client->blocked = false;
	leave_queue(client, false);
	answer_unblocker(client, ":0\r\n");
}

/* End the read of a client that is not in a backend. */
static void
unblock(Client *target)
{
	RespParser	parser = {0};
	const char *no_entries = target->state.protocol == 3 ? "_\r\n" : "*-1\r\n";

	if (target->phase == CLIENT_WAITING)
		pool_dequeue(target);
	answer_unblocker(target, ":1\r\n");
	parking_clear_blocked(target);
	(void) resp_scan(&parser, target->input.data, target->input.length, RESP_LIMITS_LOGGED_IN);
	buffer_consume(&target->input, parser.size);
	buffer_append_string(&target->output,
						 target->unblock_with_error ? REPLY_UNBLOCKED : no_entries);
	target->state.block_deadline = 0;
	target->arrived = unix_ms();
	event_watch(&target->socket, 0);
	client_resume(target);
}

/* A read in a backend may still find entries, so the reply then waits until it is parked. */
void
parking_unblock(Client *client, Client *target, bool with_error)
{
	if (target == NULL || target->identity.role != client->identity.role || !target->blocked ||
		target->unblocker != NULL)
	{
		buffer_append_string(&client->output, ":0\r\n");
		return;
	}
	client_set_phase(client, CLIENT_UNBLOCKING);
	target->unblocker = client;
	target->unblock_with_error = with_error;
	if (target->phase != CLIENT_IN_BACKEND)
		unblock(target);
	else if (target->backend->serving)
		turn_recall(target->backend);
}

void
parking_park(Client *client, const char *key, size_t key_length)
{
	parking_set_blocked(client);
	if (client->unblocker != NULL)
	{
		unblock(client);
		return;
	}
	if (client->queue != NULL)
	{
		stop_running(client->queue, true);
		TAILQ_INSERT_HEAD(&client->queue->parked, client, link);
	}
	else
	{
		client->queue = get_queue(client, key, key_length);
		TAILQ_INSERT_TAIL(&client->queue->parked, client, link);
	}
	client_set_phase(client, CLIENT_PARKED);
	client->deadline = client->state.block_deadline;
	if (client->deadline < next_sweep)
		next_sweep = client->deadline;
	event_watch(&client->socket, EPOLLRDHUP);
}

/* May free the queue. */
static void
sweep_queue(ReaderQueue *queue)
{
	Client	   *next;

	for (Client *client = TAILQ_FIRST(&queue->parked); client != NULL; client = next)
	{
		next = TAILQ_NEXT(client, link);
		if (client->deadline <= now)
		{
			leave_queue(client, true);
			login_request_turn(client);
		}
		else if (client->deadline < next_sweep)
			next_sweep = client->deadline;
	}
}

static void
sweep_set(QueueSet *set)
{
	ReaderQueue *next;

	for (ReaderQueue *queue = TAILQ_FIRST(&set->queues); queue != NULL; queue = next)
	{
		next = TAILQ_NEXT(queue, link);
		sweep_queue(queue);
	}
}

static void
run_heads(QueueSet *set)
{
	ReaderQueue *queue;

	for (queue = TAILQ_FIRST(&set->queues); queue != NULL; queue = TAILQ_NEXT(queue, link))
	{
		if (set->runners >= RUNNERS_MAX)
			return;
		if (queue->runner != NULL)
			continue;
		if (queue->due > now && !quota_has_places(set->role, set->database, 1))
		{
			event_wake_at(queue->due);
			return;
		}
		queue->runner = TAILQ_FIRST(&queue->parked);
		TAILQ_REMOVE(&queue->parked, queue->runner, link);
		set->runners++;
		login_request_turn(queue->runner);
	}
}

void
parking_schedule(void)
{
	bool		sweep = next_sweep <= now;
	QueueSet   *next;

	if (sweep)
		next_sweep = NEVER;
	for (QueueSet *set = TAILQ_FIRST(&sets); set != NULL; set = next)
	{
		next = TAILQ_NEXT(set, link);
		if (sweep)
			sweep_set(set);
		run_heads(set);
		if (TAILQ_EMPTY(&set->queues))
		{
			TAILQ_REMOVE(&sets, set, link);
			free(set);
		}
	}
	if (sweep && next_sweep < now + SWEEP_MS)
		next_sweep = now + SWEEP_MS;
	event_wake_at(next_sweep);
}
