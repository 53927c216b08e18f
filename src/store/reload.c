/*
 * reload.c
 *	  Streams that come from the tables, and all of them going from memory.
 *
 * Reading the tables: load/load.c.
 */
#include "postgres.h"

#include "store/prepared.h"

SharedStream *
strm_registry_load(Db *db, int64 stored_id, const char *name, uint32 len, Oid owner,
				   uint32 node_max_bytes, uint32 node_max_entries)
{
	for (;;)
	{
		int64		found;
		SharedStream *ss = strm_registry_make(db, name, len, stored_id, node_max_bytes,
											  node_max_entries, true, &found);
		bool		ours;

		if (!strm_lock(ss, found, LW_EXCLUSIVE))
			continue;
		/* a load that was broken off may have made it */
		ours = ss->stored_id == stored_id;
		if (ours)
		{
			strm_rights_set(ss, owner, 0);
			ss->state = SS_LIVE;
		}
		else if (ss->state == SS_PROVISIONAL)
		{
			/*
			 * a transaction has begun to make it before it could know that there is one: it fails
			 * at its commit, and the name is free
			 */
			ss->state = SS_DROPPED;
			strm_registry_pass_on(ss, 0, 0);
			strm_wake_note(ss);
			strm_part_settle(ss);
			strm_unlock(ss);
			continue;
		}
		strm_unlock(ss);
		return ours ? ss : NULL;
	}
}

void
strm_stream_discard(SharedStream *ss)
{
	AssertLockedExclusive(ss);
	ss->state = SS_DROPPED;
	stream_destroy(&StrmArena, &ss->stream);
	strm_registry_pass_on(ss, 0, 0);
	strm_wake_note(ss);
	strm_part_settle(ss);
}

void
strm_registry_discard(Oid dboid, Oid catalog, LoadState load)
{
	SharedStream *ss;
	int64		id;

	/* first, so that a reader woken below does not stand in line again */
	LWLockAcquire(strm_registry_lock(), LW_SHARED);
	for (EngHandle h = StrmRegistry->dbs; h != 0; h = STRM_PTR(Db, h)->next)
		if (STRM_PTR(Db, h)->dboid == dboid &&
			(!OidIsValid(catalog) || STRM_PTR(Db, h)->catalog == catalog))
		{
			pg_atomic_write_u32(&STRM_PTR(Db, h)->load, load);
			STRM_PTR(Db, h)->read_saved = false;
			STRM_PTR(Db, h)->read_number = 0;
			strm_wake_note_db_locked(STRM_PTR(Db, h));
		}
	LWLockRelease(strm_registry_lock());

	strm_prepared_discard(dboid, catalog);
	while ((ss = strm_registry_any(dboid, catalog, &id)) != NULL)
	{
		if (!strm_lock(ss, id, LW_EXCLUSIVE))
			continue;
		strm_merge(ss);
		/* it loses its name here, so that the loop comes to an end */
		if (ss->id == id)
			strm_stream_discard(ss);
		strm_unlock(ss);
	}
}

/* Processes keep pointers to a Db, so it is never freed.  Without a catalog, no lookup finds it. */
void
strm_registry_retire(Oid dboid, Oid catalog)
{
	/* A promoted standby may not have noticed the drop. */
	strm_registry_discard(dboid, catalog, LOAD_GONE);
	LWLockAcquire(strm_registry_lock(), LW_EXCLUSIVE);
	for (EngHandle h = StrmRegistry->dbs; h != 0; h = STRM_PTR(Db, h)->next)
	{
		Db		   *db = STRM_PTR(Db, h);

		if (db->dboid == dboid && (!OidIsValid(catalog) || db->catalog == catalog))
			db->catalog = InvalidOid;
	}
	LWLockRelease(strm_registry_lock());
}
