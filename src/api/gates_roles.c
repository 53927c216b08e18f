/*
 * gates_roles.c
 *	  The roles that a transaction with too many keys for their own gates has to keep out.
 *
 * A role may use a stream if it has the privileges of a *principal*: the owner or a grantee.  A
 * stream that is missing can be shared only if its creator is the current role or a login role
 * whose privileges that has, so these are always principals.  So is any other such role that owns
 * side keys.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/genam.h"
#include "access/table.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "nodes/value.h"
#include "utils/acl.h"
#include "utils/snapmgr.h"

#include "api/common.h"
#include "api/gates_roles.h"
#include "api/inspect.h"
#include "heap/side_table.h"
#include "xact/xact.h"

/* The committed owner and grants of a stream, or NULL.  Valid until the next call. */
static const Rights *
find_rights(Db *db, const char *name, uint32 len)
{
	static Rights rights;

	for (bool copied = false; !copied;)
	{
		int64		id = 0;
		SharedStream *ss = len <= STREAM_NAME_MAX ? strm_registry_find(db, name, len, &id) : NULL;

		CHECK_FOR_INTERRUPTS();
		if (ss == NULL || !strm_lock(ss, id, LW_SHARED))
			return NULL;
		copied = strm_rights_copy(ss, &rights);
		strm_unlock(ss);
		strm_rights_room(&rights, rights.n);
	}
	return &rights;
}

static List *
add_principals(List *principals, const Rights *rights)
{
	for (uint32 i = 0; i < rights->n; i++)
		principals = list_append_unique_oid(principals, rights->grant[i].role);
	return list_append_unique_oid(principals, rights->owner);
}

static List *
stream_principals(const StringInfoData *keys, bool all_owned)
{
	Db		   *db = strm_use(all_owned ? "FLUSHDB" : "MULTI", false);
	List	   *owned = all_owned ? api_stream_names(db) : NIL;
	List	   *principals = list_make1_oid(GetUserId());
	const Rights *rights;
	uint32		len;

	for (int at = 0; at < keys->len; at += (int) (sizeof(len) + len))
	{
		memcpy(&len, keys->data + at, sizeof(len));
		if ((rights = find_rights(db, keys->data + at + sizeof(len), len)) != NULL)
			principals = add_principals(principals, rights);
	}
	for (int i = 0; i < list_length(owned); i++)
	{
		const char *name = strVal(list_nth(owned, i));

		rights = find_rights(db, name, (uint32) strlen(name));
		if (rights != NULL && rights->owner == GetUserId())
			principals = add_principals(principals, rights);
	}
	return principals;
}

/* Returns all roles.  Those whose new streams or side keys we can use become principals. */
static List *
scan_roles(List **principals)
{
	Relation	table = table_open(AuthIdRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(table, InvalidOid, false, NULL, 0, NULL);
	List	   *roles = NIL;
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_authid role = (Form_pg_authid) GETSTRUCT(tuple);

		roles = lappend_oid(roles, role->oid);
		if (strm_allowed(GetUserId(), &(Rights) {role->oid}, PRIV_ANY) &&
			(role->rolcanlogin || side_role_has_keys(role->oid)))
			*principals = lappend_oid(*principals, role->oid);
	}
	systable_endscan(scan);
	table_close(table, AccessShareLock);
	return roles;
}

static bool
shares(Oid role, const List *principals)
{
	for (int i = 0; i < list_length(principals); i++)
	{
		Oid			principal = list_nth_oid(principals, i);

		CHECK_FOR_INTERRUPTS();
		if (principal == InvalidOid || strm_allowed(role, &(Rights) {principal}, PRIV_ANY))
			return true;
	}
	return false;
}

List *
roles_sharing_keys(const StringInfoData *keys, bool all_owned)
{
	List	   *principals;
	List	   *roles;
	List	   *sharing = NIL;

	PushActiveSnapshot(GetTransactionSnapshot());
	principals = stream_principals(keys, all_owned);
	PopActiveSnapshot();
	roles = scan_roles(&principals);
	if (superuser())
		return roles;
	for (int i = 0; i < list_length(roles); i++)
	{
		if (shares(list_nth_oid(roles, i), principals))
			sharing = lappend_oid(sharing, list_nth_oid(roles, i));
	}
	return sharing;
}
