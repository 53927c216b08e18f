/*
 * expiry.c
 *	  Streams that expire.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"

#include "api/common.h"
#include "api/expiry.h"
#include "command/deadline.h"
#include "store/deadline.h"

int64
api_expiry_clock(void)
{
	return (int64) strm_server_ms();
}

static bool
expire(KeyArg key, int64 at, int64 now, int conditions)
{
	Db		   *db = strm_use("xexpire()", true);
	Target		t;
	uint64		current;

	if ((conditions & EXPIRE_NX) != 0 && conditions != EXPIRE_NX)
		bad_option("NX and XX, GT or LT options at the same time are not compatible", NULL);
	if ((conditions & EXPIRE_GT) != 0 && (conditions & EXPIRE_LT) != 0)
		bad_option("GT and LT options at the same time are not compatible", NULL);
	if (at > now)
		return strm_set_deadline(db, key.name, key.len, (uint64) at, conditions);

	/* With a deadline in the past, this transaction would keep the stream alive. */
	return strm_open_read(db, key.name, key.len, PRIV_OWNER, &t) &&
		strm_get_deadline(&t, &current) &&
		deadline_allows(current, (uint64) Max(at, 0), conditions) &&
		strm_drop(db, key.name, key.len);
}

bool
api_expire_at(KeyArg key, int64 at, int conditions)
{
	return expire(key, at, api_expiry_clock(), conditions);
}

bool
api_expire_in(KeyArg key, int64 ttl, int conditions)
{
	int64		now = api_expiry_clock();

	return expire(key, now + Min(ttl, PG_INT64_MAX - now), now, conditions);
}

bool
api_persist(KeyArg key)
{
	return strm_set_deadline(strm_use("xpersist()", true), key.name, key.len, 0, EXPIRE_XX);
}

int64
api_expire_time(KeyArg key)
{
	Db		   *db = strm_use("xttl()", false);
	Target		t;
	uint64		deadline;

	if (!strm_open_read(db, key.name, key.len, PRIV_ANY, &t) || !strm_get_deadline(&t, &deadline))
		return TTL_NO_STREAM;
	return deadline == 0 ? TTL_NONE : (int64) deadline;
}

int64
api_ttl(KeyArg key)
{
	int64		deadline = api_expire_time(key);
	int64		now = api_expiry_clock();

	return deadline < 0 ? deadline : Max(deadline - now, 0);
}

bool
api_past_deadline(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss;
	int64		id;
	bool		passed;

	if (db == NULL || XactReadOnly || key.len > STREAM_NAME_MAX ||
		names_find(key.name, key.len) != NULL)
		return false;
	ss = strm_registry_find(db, key.name, key.len, &id);
	if (ss == NULL || !strm_lock(ss, id, LW_SHARED))
		return false;
	passed = strm_deadline_passed(ss);
	strm_unlock(ss);
	return passed;
}

bool
api_drop_if_expired(KeyArg key)
{
	return strm_drop_expired(strm_use("expiry", true), key.name, key.len);
}

void
api_drop_expired(const StreamRef *refs, int n)
{
	(void) strm_use("expiry", true);
	for (int i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		strm_drop_expired_unused(&refs[i]);
	}
}
