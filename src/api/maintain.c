/*
 * maintain.c
 *	  Enforcing retention policies outside of adds.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "api/common.h"
#include "api/loop.h"
#include "api/maintain.h"
#include "load/background.h"
#include "store/tasks.h"
#include "xact/prepare.h"

typedef struct Upkeep
{
	Db		   *db;
	KeyArg		key;
} Upkeep;

static void
keep_up(void *arg)
{
	static const TrimSpec done = {.by_len = true, .refs = REFS_ACKED, .leftovers = true};
	Upkeep	   *u = arg;
	StreamLimits l;
	uint64		expiry;
	bool		idle_consumers;
	Target		t;

	if (strm_preserve || !strm_open_write(u->db, u->key.name, u->key.len, PRIV_UPDATE, &t) ||
		!strm_lock(t.ss, t.id, LW_SHARED))
		return;
	l = t.ss->stream.limits;
	idle_consumers = strm_expiry_check_consumers(t.ss);
	strm_unlock(t.ss);
	if (limits_none(&l) && !idle_consumers)
		return;
	refuse_if_held(&t);
	if (idle_consumers)
	{
		loops_clean_up(&t);
		strm_consumers_expire(&t);
	}
	if (limits_none(&l))
		return;
	expiry = strm_enforce_retention(&t);
	if (l.maxage != 0)
		strm_expiry_note(u->db, l.maxage, expiry);
	/* entries that only a destroyed group needed */
	if ((l.flags & LIMITS_DELETE_ACKED) != 0)
		(void) strm_trim(&t, &done, false);
}

static ErrorData *
try_keep_up(Db *db, KeyArg key)
{
	Upkeep		u = {db, key};
	ErrorData  *error = try_briefly(keep_up, &u);

	if (error != NULL)
		error_prefix(error, psprintf("could not enforce retention on stream \"%.*s\"",
									 (int) key.len, key.name));
	return error;
}

void
api_keep_limits(void)
{
	Db		   *db = strm_use("upkeep", true);
	KeyArg	   *keys;
	int			nkeys = streams_allowed(db, PRIV_UPDATE, view_deadline(), &keys);

	journal_require_restored(db);
	for (int i = 0; i < nkeys; i++)
	{
		ErrorData  *error = try_keep_up(db, keys[i]);

		if (error != NULL)
			error_warn(error);
	}
}

void
api_expire(int64 stored_id)
{
	Db		   *db = strm_use("retention", true);
	ErrorData  *error = NULL;
	Target		t;

	if (open_by_number(db, stored_id, &t))
		error = try_keep_up(db, (KeyArg) {t.name, t.len});
	if (error != NULL)
		ReThrowError(error);
}

void
api_finish_prepared(uint64 serial)
{
	strm_finish(serial);
}

void
api_finish_overdue(void (*next_transaction) (void))
{
	uint64	   *serials;
	int			n = strm_prepared_to_finish(PREPARED_ANY_GID, &serials);

	/* the caller may have work of its own in this transaction */
	if (n > 0)
		next_transaction();
	for (int i = 0; i < n; i++)
	{
		strm_finish(serials[i]);
		next_transaction();
	}
}
