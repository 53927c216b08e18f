/*
 * sharing.c
 *	  For a front end that runs independent commands in one transaction.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/sharing.h"

bool
api_deletes_acked(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss;
	int64		id;
	bool		deletes;

	if (db == NULL || key.len > STREAM_NAME_MAX)
		return false;
	ss = strm_registry_find(db, key.name, key.len, &id);
	if (ss == NULL || !strm_lock(ss, id, LW_SHARED))
		return false;
	deletes = (ss->stream.limits.flags & LIMITS_DELETE_ACKED) != 0;
	strm_unlock(ss);
	return deletes;
}

bool
api_has_room(uint64 bytes)
{
	return strm_room_for(bytes);
}
