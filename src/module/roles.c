/*
 * roles.c
 *	  REASSIGN OWNED, DROP OWNED and DROP ROLE, as called from the utility hook.
 */
#include "postgres.h"

#include "commands/user.h"
#include "miscadmin.h"
#include "utils/acl.h"

#include "api/handlers.h"
#include "api/owners.h"
#include "module/hooks.h"

/* Only DROP ROLE makes them impossible to look up afterwards.  Missing ones are InvalidOid. */
static List *
dropped_roles(const DropRoleStmt *stmt)
{
	List	   *oids = NIL;

	for (int i = 0; i < list_length(stmt->roles); i++)
	{
		const RoleSpec *spec = list_nth(stmt->roles, i);

		oids = lappend_oid(oids, spec->roletype == ROLESPEC_CSTRING ?
						   get_role_oid(spec->rolename, true) : InvalidOid);
	}
	return oids;
}

RoleCommand
strm_roles_before(const Node *stmt)
{
	RoleCommand command = {0};

	if (IsBinaryUpgrade)
		return command;
	if (IsA(stmt, DropRoleStmt))
		command.dropped = dropped_roles((const DropRoleStmt *) stmt);
	if (IsA(stmt, DropRoleStmt) || IsA(stmt, DropOwnedStmt) || IsA(stmt, ReassignOwnedStmt))
		command.stmt = stmt;
	return command;
}

void
strm_roles_after(const RoleCommand *command)
{
	const Node *stmt = command->stmt;

	if (stmt == NULL)
		return;
	if (IsA(stmt, ReassignOwnedStmt))
	{
		const ReassignOwnedStmt *reassign = (const ReassignOwnedStmt *) stmt;
		List	   *roles = roleSpecsToIds(reassign->roles);
		Oid			new_owner = get_rolespec_oid(reassign->newrole, false);

		api_reassign_owned(roles, new_owner);
		for (int i = 0; i < list_length(roles); i++)
			if (list_nth_oid(roles, i) != new_owner)
				api_warn_of_handlers(InvalidOid, list_nth_oid(roles, i));
	}
	else if (IsA(stmt, DropOwnedStmt))
	{
		List	   *roles = roleSpecsToIds(((const DropOwnedStmt *) stmt)->roles);

		for (int i = 0; i < list_length(roles); i++)
		{
			Oid			role = list_nth_oid(roles, i);

			api_revoke_owned(role);
			api_warn_of_owned(role, GetUserNameFromId(role, false), false);
			api_warn_of_handlers(role, role);
		}
	}
	for (int i = 0; i < list_length(command->dropped); i++)
	{
		const RoleSpec *spec = list_nth(((const DropRoleStmt *) stmt)->roles, i);
		Oid			role = list_nth_oid(command->dropped, i);

		if (!OidIsValid(role))
			continue;
		api_warn_of_owned(role, spec->rolename, true);
		api_warn_of_handlers(role, InvalidOid);
	}
}
