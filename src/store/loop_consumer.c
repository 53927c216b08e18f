/*
 * loop_consumer.c
 *	  Temporary consumers, which own the rest of a batch while its loop or cursor goes on.
 */
#include "postgres.h"

#include "common/pg_prng.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/memutils.h"

#include "compat.h"
#include "store/loop_consumer.h"
#include "store/tasks.h"

#define PREFIX		"(loop "
#define MARK		PREFIX "%u.%08x) "
#define MARK_SIZE	(sizeof(PREFIX) + 10 + 1 + 8 + 2)

/* The last field of the lock's tag.  SQL's advisory locks have 1 or 2 there. */
#define LOCK_CLASS	0x536C

static dlist_head consumers = DLIST_STATIC_INIT(consumers);
static bool any_abandoned;

/* False: it is not the name of a loop consumer. */
static bool
lock_of(const char *name, uint32 len, LOCKTAG *tag)
{
	char		given[MARK_SIZE] = {0};
	char		expected[MARK_SIZE];
	char	   *end;
	uint32		pid;
	uint32		token;

	memcpy(given, name, Min(len, MARK_SIZE - 1));
	pid = (uint32) strtoul(given + strlen(PREFIX), &end, 10);
	token = (uint32) strtoul(end + (*end == '.'), NULL, 16);
	snprintf(expected, sizeof(expected), MARK, pid, token);
	SET_LOCKTAG_ADVISORY(*tag, MyDatabaseId, pid, token, LOCK_CLASS);
	return strncmp(given, expected, strlen(expected)) == 0;
}

LoopConsumer *
loop_consumer_begin(const char *reader, uint32 len)
{
	LoopConsumer *c = MemoryContextAlloc(TopMemoryContext, offsetof(LoopConsumer, reader) + len);
	int			mark = snprintf(c->name, MARK_SIZE, MARK, (uint32) MyProcPid,
								pg_prng_uint32(&pg_global_prng_state));
	int			fits = pg_mbcliplen(reader, (int) len, GROUP_NAME_MAX - mark);
	LOCKTAG		tag;

	memcpy(c->name + mark, reader, fits);
	c->len = mark + fits;
	memcpy(c->reader, reader, len);
	c->reader_len = len;
	(void) lock_of(c->name, c->len, &tag);
	(void) LockAcquire(&tag, ExclusiveLock, true, false);
	dlist_push_tail(&consumers, &c->link);
	return c;
}

void
loop_consumer_end(LoopConsumer *consumer, bool abandoned)
{
	LOCKTAG		tag;

	/* pg_advisory_unlock_all() may have released it. */
	(void) lock_of(consumer->name, consumer->len, &tag);
	if (HeldByMe(&tag, ExclusiveLock))
		(void) LockRelease(&tag, ExclusiveLock, true);
	dlist_delete(&consumer->link);
	pfree(consumer);
	if (!abandoned)
		return;
	any_abandoned = true;
	(void) strm_worker_want(MyDatabaseId, WORKER_RETENTION);
}

const LoopConsumer *
loop_consumer_next(const char *reader, uint32 len, const LoopConsumer *after)
{
	for (dlist_node *at = after != NULL ? after->link.next : consumers.head.next;
		 at != &consumers.head; at = at->next)
	{
		const LoopConsumer *c = dlist_container(LoopConsumer, link, at);

		if (c->reader_len == len && memcmp(c->reader, reader, len) == 0)
			return c;
	}
	return NULL;
}

bool
loop_consumer_was_abandoned(void)
{
	return any_abandoned;
}

bool
loop_consumer_is_abandoned(const char *name, uint32 len)
{
	LOCKTAG		tag;

	if (!lock_of(name, len, &tag) || HeldByMe(&tag, ExclusiveLock) ||
		LockAcquire(&tag, ShareLock, false, true) == LOCKACQUIRE_NOT_AVAIL)
		return false;
	(void) LockRelease(&tag, ShareLock, false);
	return true;
}

bool
loop_consumers_exist(const StreamGroup *group)
{
	const Consumer *first = group_consumer_after(&StrmArena, group, PREFIX, strlen(PREFIX));

	return first != NULL && first->name_len > strlen(PREFIX) &&
		memcmp(first->name, PREFIX, strlen(PREFIX)) == 0;
}
