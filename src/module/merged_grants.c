/*
 * merged_grants.c
 *	  GRANT and REVOKE in a dump, on the functions that xdeclare and xgroup_declare have replaced.
 *
 * A successor does the work of several functions, so a role may execute it only if it could execute
 * all of them.  For a function that PUBLIC may not execute, a dump has a REVOKE from PUBLIC, and
 * then a GRANT for each role.  That REVOKE closes the successor to everybody, and each GRANT
 * reopens it to those who had it before.  The update script computes the same intersection.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_proc.h"
#include "miscadmin.h"
#include "parser/parse_func.h"
#include "storage/lmgr.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "module/upgrade.h"

typedef struct Successor
{
	const char *name;
	const char *replaces[2];
	Oid			narrowed;		/* its OID, once this session has closed it */
	ObjectWithArgs *revoked;	/* the function that the last REVOKE named */
	Acl		   *before;			/* the privileges before that */
	Oid			owner;
} Successor;

static Successor successors[] = {
	{"xdeclare", {"xcreate", "xcfgset"}},
	{"xgroup_declare", {"xgroup_set", "xgroup_set_consumer_ttl"}},
};

static Successor *
find_successor(const ObjectWithArgs *function)
{
	const char *name = strVal(llast(function->objname));

	if (list_length(function->objname) != 2 ||
		strcmp(strVal(linitial(function->objname)), "stream") != 0)
		return NULL;
	for (Successor *s = successors; s < successors + lengthof(successors); s++)
		if (strcmp(name, s->name) == 0 || strcmp(name, s->replaces[0]) == 0 ||
			strcmp(name, s->replaces[1]) == 0)
			return s;
	return NULL;
}

static RoleSpec *
role_spec(Oid role)
{
	RoleSpec   *spec = makeNode(RoleSpec);

	spec->roletype = role == ACL_ID_PUBLIC ? ROLESPEC_PUBLIC : ROLESPEC_CSTRING;
	spec->rolename = role == ACL_ID_PUBLIC ? NULL : GetUserNameFromId(role, false);
	spec->location = -1;
	return spec;
}

static void
remember_privileges(Successor *s, Oid oid, ObjectWithArgs *revoked)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(oid));
	MemoryContext caller;
	Datum		acl;
	bool		isnull;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", oid);
	acl = SysCacheGetAttr(PROCOID, tuple, Anum_pg_proc_proacl, &isnull);
	caller = MemoryContextSwitchTo(TopMemoryContext);
	s->owner = ((Form_pg_proc) GETSTRUCT(tuple))->proowner;
	s->before = isnull ? acldefault(OBJECT_FUNCTION, s->owner) : DatumGetAclPCopy(acl);
	s->revoked = copyObject(revoked);
	s->narrowed = oid;
	MemoryContextSwitchTo(caller);
	ReleaseSysCache(tuple);
}

/* The grantees from before the REVOKE that have the privileges of this role, except the owner. */
static List *
former_grantees(const Successor *s, Oid role)
{
	List	   *grantees = NIL;

	for (int i = 0; i < ACL_NUM(s->before); i++)
	{
		Oid			grantee = ACL_DAT(s->before)[i].ai_grantee;

		if (grantee != s->owner && (role == ACL_ID_PUBLIC || has_privs_of_role(grantee, role)))
			grantees = lappend(grantees, role_spec(grantee));
	}
	return grantees;
}

/* The grantees that the statement has for the successor. */
static List *
merged_grantees(Successor *s, Oid oid, const GrantStmt *stmt)
{
	ObjectWithArgs *function = linitial(stmt->objects);
	const RoleSpec *spec = linitial(stmt->grantees);
	Oid			role = spec->roletype == ROLESPEC_PUBLIC ? ACL_ID_PUBLIC :
		get_rolespec_oid(spec, false);

	if (!stmt->is_grant && role == ACL_ID_PUBLIC)
	{
		remember_privileges(s, oid, function);
		return former_grantees(s, role);
	}
	if (!stmt->is_grant)
		return stmt->grantees;

	/* Without a REVOKE, PUBLIC may execute that function, so the GRANT changes nothing. */
	if (s->narrowed != oid || !equal(function, s->revoked))
		return NIL;
	if (aclmask(s->before, role, s->owner, ACL_EXECUTE, ACLMASK_ANY) != 0)
		return stmt->grantees;
	return former_grantees(s, role);
}

void
merge_grant(GrantStmt *stmt)
{
	ObjectWithArgs *function = linitial(stmt->objects);
	Successor  *s = find_successor(function);
	ObjectWithArgs *successor;
	Oid			oid;
	Oid			named;

	if (s == NULL || list_length(stmt->objects) != 1 || list_length(stmt->grantees) != 1)
		return;
	successor = makeNode(ObjectWithArgs);
	successor->objname = list_make2(makeString(pstrdup("stream")), makeString(pstrdup(s->name)));
	successor->args_unspecified = true;
	oid = LookupFuncWithArgs(OBJECT_ROUTINE, successor, true);
	if (!OidIsValid(oid))
		return;

	/* The sessions of a parallel restore would update the same row. */
	LockDatabaseObject(ProcedureRelationId, oid, 0, ShareUpdateExclusiveLock);

	/* A statement on the successor itself must not reopen what the dump has closed. */
	named = LookupFuncWithArgs(OBJECT_ROUTINE, function, true);
	if (OidIsValid(named) && named != s->narrowed)
		return;
	stmt->grantees = merged_grantees(s, oid, stmt);
	stmt->objects = stmt->grantees != NIL ? list_make1(successor) : NIL;
	if (!stmt->is_grant)
		stmt->behavior = DROP_CASCADE;
}
