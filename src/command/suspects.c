/*
 * suspects.c
 *	  Keeping the entries that may have killed their worker out of ordinary reads.
 *
 * A timeout shows in the pending record and a rollback in the in-flight word.  Both marks vanish
 * when the entry's next delivery or its backoff commits, so from then on its reason tells.  A
 * released entry that was attempted and has no reason is a suspect too: nothing says that its
 * worker survived.
 */
#include "postgres.h"

#include "command/record_batch.h"
#include "command/suspects.h"
#include "store/memory.h"

static const char *const reasons[] = {
	[INTERRUPTED_TIMEOUT] = "timed out",
	[INTERRUPTED_ROLLBACK] = "connection lost"
};

static Interruption
interruption(const Flight *f, const SeenRecord *r)
{
	if (f->attempts > 0)
		return INTERRUPTED_ROLLBACK;
	return r != NULL && r->owned ? INTERRUPTED_TIMEOUT : NOT_INTERRUPTED;
}

static bool
is_reason(Interruption cause, const char *error, uint32 len)
{
	return len == strlen(reasons[cause]) && memcmp(error, reasons[cause], len) == 0;
}

static const char *
reason_of(const Collect *c, const SeenRecord *r, uint32 *len)
{
	if (r == NULL || c->base == NULL)
		return NULL;
	return group_reason(&StrmArena, c->base, r->id, len);
}

static bool
tells_of_interruption(const char *error, uint32 len)
{
	return error != NULL &&
		(is_reason(INTERRUPTED_TIMEOUT, error, len) || is_reason(INTERRUPTED_ROLLBACK, error, len));
}

static bool
is_suspect(const Collect *c, const Flight *f, const SeenRecord *r)
{
	uint32		len = 0;
	const char *error;

	/* What this transaction has released itself has an outcome. */
	if (f->part != 0)
		return false;
	if (interruption(f, r) != NOT_INTERRUPTED)
		return true;
	if (r == NULL || r->count == 0 || c->base == NULL)
		return false;
	error = reason_of(c, r, &len);
	return error == NULL || tells_of_interruption(error, len);
}

bool
suspects_pardon(const Collect *c, const Flight *f, uint64 count, const SeenRecord *r)
{
	uint32		interruptions = f->attempts + (r != NULL && r->owned);
	uint32		len = 0;
	const char *error = reason_of(c, r, &len);

	AssertLocked(c->ss);

	/* With a single attempt, a handler need not be idempotent.  Only a rollback undoes it. */
	if (c->tries == 1 && f->attempts == 0)
		return false;
	return count == c->tries && f->part == 0 && interruptions == 1 &&
		!tells_of_interruption(error, len);
}

bool
suspects_withhold(Collect *c, StreamId id, const Flight *f, uint64 count, const SeenRecord *r)
{
	Suspects   *s = c->spec->suspects;

	AssertLocked(c->ss);
	if (s->mode == SUSPECTS_SKIP)
		return is_suspect(c, f, r);

	/* A probe only asks whether the read has anything to do or to report. */
	if (!c->registers)
		return false;
	if (!is_suspect(c, f, r))
	{
		if (s->mode == SUSPECTS_REPORT && s->fewest == 0)
			return false;
		c->want = chosen(c);
		return true;
	}
	count = Max(Min(count, c->tries - 1), 1);
	if (s->mode == SUSPECTS_TAKE && count <= s->max_deliveries)
	{
		if (!s->auto_ack)
			suspects_note(c, id, f, r);
		return false;
	}
	s->fewest = s->fewest == 0 ? count : Min(s->fewest, count);
	s->alone = s->fewest >= c->tries - 1;
	return true;
}

void
suspects_note(Collect *c, StreamId id, const Flight *f, const SeenRecord *r)
{
	Suspects   *s = c->spec->suspects;
	Interruption cause = interruption(f, r);

	if (!c->registers || cause == NOT_INTERRUPTED || s->nnoted == (int) lengthof(s->noted))
		return;
	s->noted[s->nnoted].id = id;
	s->noted[s->nnoted++].cause = cause;
}

/* The read may have dropped a noted entry again.  Those that it has recorded are in its flight. */
static void
explain(GroupTarget *gt, const StreamId *ids, int n, const char *reason)
{
	Batch		b;

	batch_begin(&b, gt, strlen(reason), n);
	if (!batch_lock(&b))
		return;
	for (int i = 0; i < n; i++)
	{
		Flight		f;

		if (strm_flight_get(b.g, ids[i], &f) && f.part == b.p->part)
			(void) batch_put(&b, ids[i], 0, TAKE, true, false);
	}
	batch_unlock(&b);
	note_reason(&b, reason, strlen(reason));
	batch_end(&b);
}

void
suspects_explain(GroupTarget *gt, const Suspects *suspects)
{
	/* Consumers are what frees memory, so a read must not fail for the sake of a reason. */
	if (suspects->nnoted == 0 || strm_memory_free() < strm_memory_size() / 64)
		return;
	for (Interruption cause = INTERRUPTED_TIMEOUT; cause <= INTERRUPTED_ROLLBACK; cause++)
	{
		StreamId	ids[lengthof(suspects->noted)];
		int			n = 0;

		for (int i = 0; i < suspects->nnoted; i++)
			if (suspects->noted[i].cause == cause)
				ids[n++] = suspects->noted[i].id;
		if (n > 0)
			explain(gt, ids, strm_sort_ids(ids, n), reasons[cause]);
	}
	groups_refresh(gt->t.pend);
}
