/*
 * sharing.c
 *	  For a front end that runs independent commands in one transaction.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/sharing.h"

/* The stream with its lock held shared, or NULL. */
static SharedStream *
lock_named(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss;
	int64		id;

	if (db == NULL || key.len > STREAM_NAME_MAX)
		return NULL;
	ss = strm_registry_find(db, key.name, key.len, &id);
	return ss != NULL && strm_lock(ss, id, LW_SHARED) ? ss : NULL;
}

bool
api_deletes_acked(KeyArg key)
{
	SharedStream *ss = lock_named(key);
	bool		deletes;

	if (ss == NULL)
		return false;
	deletes = (ss->stream.limits.flags & LIMITS_DELETE_ACKED) != 0;
	strm_unlock(ss);
	return deletes;
}

GroupTraits
api_group_traits(GroupRef group)
{
	SharedStream *ss = group.name.len <= GROUP_NAME_MAX ? lock_named(group.key) : NULL;
	GroupTraits traits = {0};
	const StreamGroup *g;
	uint8		options[POLICY_MORE_MAX];

	if (ss == NULL)
		return traits;
	g = group_find(&StrmArena, &ss->stream, group.name.name, group.name.len);
	if (g != NULL)
	{
		traits.has_policy = g->retry > 0 || g->max_deliveries > 0 || g->dead_letter_len > 0 ||
			policy_write(&g->options, options) > 0;
		traits.holds_back = g->options.order_key.len > 0 || g->options.max_active > 0;
	}
	strm_unlock(ss);
	return traits;
}

bool
api_has_room(uint64 bytes)
{
	return strm_room_for(bytes);
}
