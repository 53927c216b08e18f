/*
 * owners.h
 *	  What REASSIGN OWNED, DROP OWNED and DROP ROLE mean for streams and side keys.
 *
 * These follow the server's own command, which has checked the privileges.  Roles are OID lists.
 */
#ifndef STREAM_API_OWNERS_H
#define STREAM_API_OWNERS_H

#include "nodes/pg_list.h"

extern void api_reassign_owned(const List *roles, Oid new_owner);

/* Revoke the role's privileges on streams and its default privileges, as far as the caller may. */
extern void api_revoke_owned(Oid role);

/* Warn of what the role owns in this database, or with `everywhere` in all loaded ones. */
extern void api_warn_of_owned(Oid role, const char *role_name, bool everywhere);

#endif							/* STREAM_API_OWNERS_H */
