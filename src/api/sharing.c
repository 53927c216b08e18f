/*
 * sharing.c
 *	  For a front end that runs independent commands in one transaction.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/sharing.h"
#include "xact/changeset.h"

/* The transaction's changes to a stream; NULL if there are none. */
static const Pend *
find_changes(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss;
	int64		id;

	if (db == NULL || key.len > STREAM_NAME_MAX)
		return NULL;
	ss = strm_registry_find(db, key.name, key.len, &id);
	return ss != NULL ? pend_find(ss, id) : NULL;
}

bool
api_deletes_acked(KeyArg key)
{
	const Pend *p = find_changes(key);

	return p != NULL && pend_deletes_acked(p);
}

/* Has the group an option that is not known to be indifferent to the commit of these changes? */
static bool
has_sensitive_option(const StreamGroup *g, GroupChanges changes)
{
	PolicyOptions rest = g->options;
	uint8		encoded[POLICY_MORE_MAX];

	rest.paused = false;
	rest.origin = (GroupOrigin) {0};
	rest.rate = (RateLimit) {0};
	rest.consumer_ttl = rest.paused_until = rest.target = rest.jitter = 0;
	if (changes < GROUP_ACKNOWLEDGED)
		rest.order_key.len = rest.max_active = 0;

	/* The commit of an acknowledgement resets the circuit breaker. */
	if (changes < GROUP_ACKNOWLEDGED || (changes < GROUP_RELEASED && g->outage.failures == 0))
		rest.backoff.n = 0;
	return policy_write(&rest, encoded) > 0 || (changes == GROUP_RELEASED && g->max_deliveries > 0);
}

bool
api_group_awaits_commit(GroupRef group, GroupChanges changes)
{
	const Pend *p = group.name.len <= GROUP_NAME_MAX ? find_changes(group.key) : NULL;
	const StreamGroup *g;
	bool		awaits;

	if (p == NULL || changes == GROUP_UNCHANGED || !strm_lock(p->ss, p->id, LW_SHARED))
		return false;
	g = group_find(&StrmArena, &p->ss->stream, group.name.name, group.name.len);
	awaits = g != NULL && has_sensitive_option(g, changes);
	strm_unlock(p->ss);
	return awaits;
}

bool
api_has_room(uint64 bytes)
{
	return strm_room_for(bytes);
}
