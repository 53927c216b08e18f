/*
 * sharing.c
 *	  For a front end that runs independent commands in one transaction.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/group_options.h"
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
	GroupPolicy policy;

	group_policy(&StrmArena, g, &policy);
	for (GroupOptionId id = 0; id < NUM_GROUP_OPTIONS; id++)
		if (changes > group_options[id].unaffected_by && group_option_get(&policy, id).given)
			return true;

	/* The commit of an acknowledgement resets the circuit breaker. */
	return changes >= GROUP_ACKNOWLEDGED && g->options.backoff.n > 0 && g->outage.failures > 0;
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
