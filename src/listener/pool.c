/*
 * pool.c
 *	  Which client gets which backend.
 *
 * Clients wait in one queue.  Each takes an idle backend of its role and database, or else opens a
 * new one.  If a limit prevents that, the backends under that limit are asked to end their turns,
 * and an idle backend of another pool may be closed to make room.
 */
#include "listener/listener.h"
#include "listener/settings.h"

#define IDLE_MS			3000	/* DROP DATABASE waits for five seconds */
#define LIFETIME_MS		600000	/* so that ALTER ROLE ... SET takes effect */
#define CLOSING_MS		5000
#define HURRY_MS		1000
#define YIELD_MS		20		/* within which a backend usually ends its turn when asked */

/* A round that has waited this long behind other clients gets a backend reserved for a while. */
#define ROUND_WAIT_MS	100
#define RESERVE_MS		3000

/* A login costs as much as hundreds of turns, so a new backend in use is not closed for a while. */
#define PROTECTED_MS	100
#define UNUSED_MS		3

TAILQ_HEAD(BackendList, Backend);

static struct ClientList waiting = TAILQ_HEAD_INITIALIZER(waiting);
static struct BackendList backends = TAILQ_HEAD_INITIALIZER(backends);
static struct BackendList idle = TAILQ_HEAD_INITIALIZER(idle);	/* most recently used first */
static int	waiting_count;
static uint64_t pass;

/* When a limit last held up a client that had waited for HURRY_MS. */
static int64_t starved_at = INT64_MIN;

static void
count_waiting(const Client *client, int change)
{
	waiting_count += change;
	if (client->request.purpose == PURPOSE_TURN && !client->blocked)
		client->identity.role->waiting += change;
}

void
pool_enqueue(Client *client, bool first)
{
	event_watch(&client->socket, 0);
	client_set_phase(client, CLIENT_WAITING);
	count_waiting(client, 1);
	if (first)
		TAILQ_INSERT_HEAD(&waiting, client, link);
	else
		TAILQ_INSERT_TAIL(&waiting, client, link);
}

void
pool_dequeue(Client *client)
{
	Assert(client->phase == CLIENT_WAITING);
	count_waiting(client, -1);
	TAILQ_REMOVE(&waiting, client, link);
	client_set_phase(client, CLIENT_IDLE);
}

void
pool_add(Backend *backend)
{
	backend->phase = BACKEND_CONNECTING;
	backend->deadline = now + (int64_t) setting_int("authentication_timeout") * 1000;
	backend->expires_at = now + LIFETIME_MS;
	backend->protected_until = NEVER;
	TAILQ_INSERT_TAIL(&backends, backend, link);
	quota_count(backend, 1, 0, 0);
}

static inline bool
may_enter(const Backend *backend, BackendPhase phase)
{
	switch (phase)
	{
		case BACKEND_CONNECTING:
			return false;		/* only a new backend is */
		case BACKEND_PROBING:
			return backend->phase == BACKEND_CONNECTING;
		case BACKEND_IN_TURN:
			return backend->phase == (backend->new_login ? BACKEND_PROBING : BACKEND_IDLE);
		case BACKEND_IDLE:
			return backend->phase == BACKEND_IN_TURN && backend->client == NULL &&
				!backend->blocked;
		case BACKEND_CLOSING:
			return backend->phase != BACKEND_CLOSING && backend->client == NULL;
	}
	return false;
}

void
pool_set_phase(Backend *backend, BackendPhase phase)
{
	Assert(may_enter(backend, phase));
	if (backend->phase == BACKEND_IDLE)
		TAILQ_REMOVE(&idle, backend, idle_link);
	backend->phase = phase;
	if (phase == BACKEND_IDLE)
	{
		TAILQ_INSERT_HEAD(&idle, backend, idle_link);
		backend->idle_since = now;
		backend->deadline = now + IDLE_MS;
		if (backend->protected_until == NEVER)
			backend->protected_until = now + PROTECTED_MS;
	}
	else if (phase == BACKEND_CLOSING)
	{
		quota_count(backend, 0, 0, 1);
		backend->deadline = now + CLOSING_MS;
	}
	else if (!backend->new_login)
		backend->deadline = NEVER;
}

/* The backend has finished a turn. */
void
pool_release(Backend *backend)
{
	if (backend->expires_at <= now || quota_exceeded(backend))
		backend_close(backend);
	else
		pool_set_phase(backend, BACKEND_IDLE);
}

void
pool_remove(Backend *backend)
{
	Assert(backend->phase == BACKEND_CLOSING);
	TAILQ_REMOVE(&backends, backend, link);
	quota_count(backend, -1, 0, -1);
}

Backend *
pool_find(pid_t pid)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		if (backend_pid(backend) == pid)
			return backend;
	}
	return NULL;
}

/* One backend is no longer admitted, so the others of its pool are suspect, too. */
void
pool_expire_role(const Role *role, int database)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		if (backend->role == role && backend->database == database && !backend->new_login)
			backend->expires_at = now;
	}
}

static bool
is_serving(const Backend *backend)
{
	return backend->phase == BACKEND_IN_TURN && backend->serving;
}

int
pool_blocked_readers(void)
{
	Backend    *backend;
	int			readers = 0;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
		readers += backend->blocked && backend->client->blocked;
	return readers;
}

/*
 * A client keeps its backend from ending the turn.  If it has stalled, any waiting client is reason
 * to close it; if it is only slow, one that gets no backend at all.  One free backend may be
 * enough, so slow clients are closed one at a time, and stalled ones one for each that waits.
 */
void
pool_evict(Backend *backend, bool stalled)
{
	static int64_t period_end;
	static int	evicted;		/* in this period */

	if (period_end <= now)
		evicted = 0;
	if (evicted >= waiting_count || (!stalled && (evicted > 0 || starved_at + HURRY_MS <= now)))
		return;
	if (evicted++ == 0)
		period_end = now + HURRY_MS / 2;
	turn_send(backend, TURN_EVICT);
}

void
pool_revoke_turns(void)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		if (is_serving(backend))
			turn_send(backend, TURN_REVOKE);
	}
}

/* Enforce deadlines and the limit on blocked backends, and count the logins. */
static void
review_backends(void)
{
	Backend    *next;

	throttle_reset();
	for (Backend *backend = TAILQ_FIRST(&backends); backend != NULL; backend = next)
	{
		bool		expired = backend->expires_at <= now;

		next = TAILQ_NEXT(backend, link);
		if (backend->deadline <= now || (expired && backend->phase == BACKEND_IDLE))
			backend_time_out(backend);
		else if (backend->blocked && !backend->waits_for_lock &&
				 (expired || !quota_has_places(backend->role, backend->database, 0)))
			turn_recall(backend);
		else if (backend->new_login)
			throttle_count(backend->client);
	}
}

static void
set_alarms(void)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		event_wake_at(backend->blocked && !backend->waits_for_lock ? backend->expires_at :
					  backend->deadline);
	}
	if (!TAILQ_EMPTY(&waiting))
		event_wake_at(now + HURRY_MS);
}

static Backend *
find_idle(const Role *role, int database)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&idle); backend != NULL; backend = TAILQ_NEXT(backend, idle_link))
	{
		if (backend->role == role && backend->database == database)
			return backend;
	}
	return NULL;
}

/* The backends of a pool that will take another turn soon. */
static int
working_backends(Role *role, int database)
{
	const Quota *pool = quota_of(QUOTA_POOL, role, database);

	return pool->backends - pool->blocked - pool->closing;
}

/* About how many clients of a pool have a turn or wait for one, other than blocked readers. */
int
pool_busy_clients(Role *role, int database)
{
	int			busy = role->waiting + working_backends(role, database);
	Backend    *backend;

	for (backend = TAILQ_FIRST(&idle); backend != NULL; backend = TAILQ_NEXT(backend, idle_link))
		busy -= backend->role == role && backend->database == database;
	return busy;
}

static bool
belongs_to(const Backend *backend, QuotaKind kind, const Quota *quota)
{
	return quota_of(kind, backend->role, backend->database) == quota;
}

/* Pools take backends from each other only until they have about as many. */
static Backend *
find_victim(const Request *request, QuotaKind kind, const Quota *quota)
{
	int			own = working_backends(request->credential->role, request->grant.database);
	Backend    *backend;

	for (backend = TAILQ_LAST(&idle, BackendList); backend != NULL;
		 backend = TAILQ_PREV(backend, BackendList, idle_link))
	{
		if (!belongs_to(backend, kind, quota) ||
			(!request->needs_login && own > 0 &&
			 working_backends(backend->role, backend->database) <= own + 1))
			continue;
		if (backend->protected_until <= now || backend->idle_since + UNUSED_MS <= now)
			return backend;
		event_wake_at(backend->idle_since + UNUSED_MS);
	}
	return NULL;
}

static void
ask_to_yield(Backend *backend)
{
	if (backend->blocked || backend->hurried_at + HURRY_MS > now)
		return;
	backend->hurried_at = now;
	turn_send(backend, TURN_YIELD);
}

void
pool_end_turns(Role *role, int database)
{
	Backend    *backend;

	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		if (is_serving(backend) && backend->role == role && backend->database == database)
			ask_to_yield(backend);
	}
}

/*
 * Ask for turns to end.  The request is repeated, which tells a backend with a stalled client that
 * others still wait.  Lock waits beyond the limit on blocked backends are cancelled.
 */
static void
hurry(QuotaKind kind, Quota *quota)
{
	Backend    *backend;

	if (quota->hurried)
		return;
	quota->hurried = true;
	for (backend = TAILQ_FIRST(&backends); backend != NULL; backend = TAILQ_NEXT(backend, link))
	{
		if (!is_serving(backend) || !belongs_to(backend, kind, quota))
			continue;
		if (backend->waits_for_lock && !quota_has_places(backend->role, backend->database, 0))
		{
			turn_set_blocked(backend, false);
			turn_send(backend, TURN_CANCEL_WAIT);
		}
		else
			ask_to_yield(backend);
	}
}

static Quota *
quota_in_pass(QuotaKind kind, const Request *request)
{
	Quota	   *quota = quota_of(kind, request->credential->role, request->grant.database);

	if (quota->pass != pass)
	{
		quota->pass = pass;
		quota->claimed = 0;
		quota->hurried = false;
	}
	return quota;
}

static void
make_room(const Client *client, QuotaKind kind)
{
	const Request *request = &client->request;
	Quota	   *quota = quota_in_pass(kind, request);

	if (throttle_allows(client))
	{
		Backend    *victim = NULL;

		if (request->since + HURRY_MS <= now)
			starved_at = now;
		if (quota->closing <= quota->claimed)
			victim = find_victim(request, kind, quota);
		if (victim != NULL)
			backend_close(victim);
		if (victim != NULL || quota->closing > quota->claimed)
		{
			quota->claimed++;
			throttle_count(client);
			if (request->needs_login)
				return;
		}
	}
	hurry(kind, quota);
}

/* The narrowest limit that prevents another backend, or QUOTA_KINDS. */
static QuotaKind
full_quota(const Request *request)
{
	QuotaKind	kind;

	for (kind = 0; kind < QUOTA_KINDS; kind++)
	{
		const Quota *quota = quota_of(kind, request->credential->role, request->grant.database);

		if (quota->backends >= quota_limit(quota))
			break;
	}
	return kind;
}

/*
 * A read from "$" misses what is added before it runs, and a login takes far longer than a working
 * backend needs to end its turn.  Returns true if the client is to wait for that.
 */
static bool
awaits_yield(const Client *client)
{
	const Request *request = &client->request;

	if (!client->reads_from_end || client->blocked || request->needs_login ||
		request->since + YIELD_MS <= now ||
		working_backends(request->credential->role, request->grant.database) == 0)
		return false;
	hurry(QUOTA_POOL, quota_in_pass(QUOTA_POOL, request));
	event_wake_at(request->since + YIELD_MS);
	return true;
}

/*
 * Clients that are likely to hold a backend leave one to the rest of their pool, who would
 * otherwise wait behind all of them.  They do take it if they cannot expect another.  While
 * a backend is reserved for rounds, every other turn counts as likely to last.
 */
static bool
is_kept_from(const Backend *kept, const Client *client)
{
	bool		reserved = quota_of(QUOTA_POOL, kept->role, kept->database)->reserved_until > now;
	Backend    *other;

	if (reserved ? client->leads != NULL || client->request.purpose != PURPOSE_TURN
		: !client_may_hold_backend(client))
		return false;
	for (other = TAILQ_FIRST(&backends); other != NULL; other = TAILQ_NEXT(other, link))
	{
		bool		may_last = reserved ? other->round == NULL : other->may_last;

		if (other != kept && other->role == kept->role && other->database == kept->database &&
			(other->phase == BACKEND_IDLE ||
			 (other->phase == BACKEND_IN_TURN && !other->blocked && !may_last)))
			return false;
	}
	return full_quota(&client->request) == QUOTA_KINDS ||
		working_backends(kept->role, kept->database) > 1;
}

static void
dispatch(Client *client)
{
	const Request *request = &client->request;
	Backend    *backend = NULL;
	QuotaKind	full;

	if (!login_review(client))
	{
		pool_dequeue(client);
		login_share_refusal(client);
		return;
	}
	if (login_renew(client))
	{
		pool_dequeue(client);
		client_resume(client);
		return;
	}
	if (!request->needs_login)
		backend = find_idle(request->credential->role, request->grant.database);
	if (backend != NULL && !is_kept_from(backend, client))
	{
		pool_dequeue(client);
		turn_start(backend, client);
		return;
	}

	if (awaits_yield(client))
		return;
	full = full_quota(request);
	if (full != QUOTA_KINDS)
		make_room(client, full);
	else if (throttle_allows(client))
	{
		throttle_count(client);
		pool_dequeue(client);
		backend_connect(client);
	}
	else if (!request->needs_login)
		hurry(QUOTA_POOL, quota_in_pass(QUOTA_POOL, request));
}

/*
 * One role's slow clients may fill both the backends and the queue.  So once a second, each pool
 * that has no backend gets to send a client that has waited as long to the front.
 */
static void
promote_starved(void)
{
	static int64_t next_time;
	struct ClientList promoted = TAILQ_HEAD_INITIALIZER(promoted);
	Client	   *next;

	if (next_time > now)
		return;
	next_time = now + HURRY_MS;
	for (Client *client = TAILQ_FIRST(&waiting); client != NULL; client = next)
	{
		Quota	   *pool = quota_of(QUOTA_POOL, client->request.credential->role,
									client->state.database);

		next = TAILQ_NEXT(client, link);
		if (pool->backends > 0 || pool->promoted_at == now ||
			client->request.since + HURRY_MS > now)
			continue;
		pool->promoted_at = now;
		TAILQ_REMOVE(&waiting, client, link);
		TAILQ_INSERT_TAIL(&promoted, client, link);
	}
	TAILQ_CONCAT(&promoted, &waiting, link);
	TAILQ_CONCAT(&waiting, &promoted, link);
}

/*
 * Any client in the queue may stall or block in the backend that it gets, and only rounds are known
 * to be short.  Clients that are likely to hold a backend leave one anyway, so they do not count.
 */
static void
reserve_for_rounds(void)
{
	static int64_t next_time;

	if (next_time > now)
		return;
	next_time = now + ROUND_WAIT_MS;
	for (Client *client = TAILQ_FIRST(&waiting); client != NULL; client = TAILQ_NEXT(client, link))
	{
		const Request *request = &client->request;
		Quota	   *pool = quota_of(QUOTA_POOL, request->credential->role, client->state.database);

		if (client->leads != NULL)
		{
			if (pool->contended_at == now && request->since + ROUND_WAIT_MS <= now)
				pool->reserved_until = now + RESERVE_MS;
		}
		else if (request->purpose == PURPOSE_TURN && !client_may_hold_backend(client))
			pool->contended_at = now;
	}
}

void
pool_schedule(void)
{
	const Quota *server = quota_of(QUOTA_SERVER, NULL, 0);
	Client	   *next;

	pass++;
	review_backends();
	promote_starved();
	reserve_for_rounds();
	for (Client *client = TAILQ_FIRST(&waiting); client != NULL; client = next)
	{
		next = TAILQ_NEXT(client, link);
		dispatch(client);

		/* Then nothing can be done for the clients behind. */
		if (TAILQ_EMPTY(&idle) && server->pass == pass && server->hurried)
			break;
	}
	set_alarms();
}
