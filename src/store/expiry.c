/*
 * expiry.c
 *	  When entries, consumers, streams, idempotency keys or gaps must next be removed in a database.
 *
 * Db.retention_due is a lower bound that the launcher polls.  Commits lower it; the
 * retention task resets it, and lowers it again for each stream.
 *
 * Entries are removed up to 1 % of their maxage late, at most a minute.  Otherwise a
 * stream with steady traffic would keep a worker busy all the time.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "engine/expiry.h"
#include "store/deadline.h"
#include "store/loop_consumer.h"
#include "store/tasks.h"

#define MAX_GRACE_MS	60000

/* Reads close most gaps at once.  Rollbacks and deletions do not report here, so poll the rest. */
#define GAPS_GRACE_MS	5000
#define GAPS_POLL_MS	60000

#define KEYS_AT_ONCE	1000	/* in one hold of the lock */

bool		strm_preserve;

void
strm_expiry_note(Db *db, uint64 maxage, uint64 expiry)
{
	uint64		grace = Min(maxage / 100, MAX_GRACE_MS);
	uint64		known = pg_atomic_read_u64(&db->retention_due);
	uint64		due;

	/* A group still needs the entry.  Acknowledgements do not report here, so poll. */
	if (expiry == PG_UINT64_MAX)
		expiry = 0;
	if (expiry >= PG_INT64_MAX || expiry + grace >= known)
		return;
	due = strm_now_ms();
	due = Max(due, expiry) + grace;
	while (due < known && !pg_atomic_compare_exchange_u64(&db->retention_due, &known, due))
		;
}

void
strm_deadline_note(SharedStream *ss)
{
	AssertLocked(ss);
	if (ss->stream.deadline != 0)
		strm_expiry_note(STRM_PTR(Db, ss->db), 0, ss->stream.deadline + 1 + strm_clock_ahead());
}

TransactionId
strm_kept_alive_by(SharedStream *ss)
{
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
		if (STRM_PTR(Part, h)->keeps_alive)
			return strm_part_waitfor(ss, STRM_PTR(Part, h));
	return InvalidTransactionId;
}

/*
 * Reads and acknowledgements do not report here, so a group is checked at least once per
 * consumer_ttl.  A loop consumer counts as expired, since that cannot be checked under the lock.
 */
bool
strm_expiry_check_consumers(SharedStream *ss)
{
	bool		expired = false;
	uint64		now = strm_now_ms();

	AssertLocked(ss);
	for (const StreamGroup *g = group_after(&StrmArena, &ss->stream, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, &ss->stream, g->name, g->name_len))
	{
		uint64		next = now + g->options.consumer_ttl;

		expired |= loop_consumers_exist(g);
		if (g->options.consumer_ttl == 0)
			continue;
		for (const Consumer *c = group_consumer_after(&StrmArena, g, NULL, 0); c != NULL;
			 c = group_consumer_after(&StrmArena, g, c->name, c->name_len))
		{
			uint64		expiry = consumer_expires_at(g, c, now);

			if (expiry <= now)
				expired = true;
			else
				next = Min(next, expiry);
		}
		strm_expiry_note(STRM_PTR(Db, ss->db), g->options.consumer_ttl, next);
	}
	return expired;
}

/* Keyed adds free the keys of a busy stream, so the grace is a whole duration instead of 1 %. */
void
strm_expiry_note_key(SharedStream *ss, uint64 expiry)
{
	AssertLocked(ss);
	if (expiry < PG_INT64_MAX)
		strm_expiry_note(STRM_PTR(Db, ss->db), (uint64) ss->stream.idmp.duration * 1000 * 100,
						 expiry);
}

void
strm_expire_keys(SharedStream *ss, int64 id)
{
	uint64		now = strm_server_ms();
	Db		   *outdated = NULL;
	bool		more = true;

	while (more && strm_lock(ss, id, LW_EXCLUSIVE))
	{
		Idmp	   *keys = &ss->stream.idmp;
		bool		usable = ss->state == SS_LIVE && !ss->broken;

		more = usable && idmp_expire(&StrmArena, keys, now, KEYS_AT_ONCE) == KEYS_AT_ONCE;
		if (usable && !more)
		{
			strm_expiry_note_key(ss, idmp_expires_at(&StrmArena, keys));
			outdated = keys->stale > 0 ? STRM_PTR(Db, ss->db) : NULL;
		}
		strm_unlock(ss);
		CHECK_FOR_INTERRUPTS();
	}

	/* Nothing was journaled, so an idle database would not be checkpointed again. */
	if (outdated != NULL)
	{
		LWLockAcquire(strm_registry_lock(), LW_EXCLUSIVE);
		outdated->report.revisit = true;
		LWLockRelease(strm_registry_lock());
	}
}

void
strm_expiry_note_gaps(Db *db, uint64 now)
{
	strm_expiry_note(db, 0, now + GAPS_GRACE_MS);
}

bool
strm_expiry_check_gaps(SharedStream *ss)
{
	AssertLocked(ss);
	if (ss->state != SS_LIVE || ss->broken)
		return false;
	for (const StreamGroup *g = group_after(&StrmArena, &ss->stream, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, &ss->stream, g->name, g->name_len))
	{
		if (g->gaps.ranges.nkeys > 0)
		{
			strm_expiry_note(STRM_PTR(Db, ss->db), 0, strm_now_ms() + GAPS_POLL_MS);
			return true;
		}
	}
	return false;
}

bool
strm_expiry_check(SharedStream *ss)
{
	uint64		expiry;

	AssertLocked(ss);
	if (ss->state != SS_LIVE || ss->broken)
		return false;
	strm_deadline_note(ss);
	if (strm_expiry_check_consumers(ss))
		return true;
	if (ss->stream.limits.maxage == 0 || stream_length(&ss->stream) == 0)
		return false;
	expiry = stream_expires_at(&StrmArena, &ss->stream);
	if (expiry <= strm_now_ms())
		return true;
	strm_expiry_note(STRM_PTR(Db, ss->db), ss->stream.limits.maxage, expiry);
	return false;
}
