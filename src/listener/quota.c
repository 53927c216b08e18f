/*
 * quota.c
 *	  Roles, and counting backends against the limits of the port, a database and a role.
 *
 * Other sessions use up the same limits of the server.  When it refuses a connection, the number
 * of backends at that moment serves as the limit for a few seconds.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "listener/listener.h"
#include "listener/settings.h"

#define CEILING_MS	5000

TAILQ_HEAD(RoleList, Role);

static struct RoleList roles;
static Quota server;
static Quota *databases;

void
quota_init(void)
{
	server.limit = setting_int("backends");
	databases = allocate(database_count * sizeof(Quota));
}

Role *
role_acquire(const char *name)
{
	Role	   *role;

	for (role = TAILQ_FIRST(&roles); role != NULL; role = TAILQ_NEXT(role, link))
	{
		if (strcmp(role->name, name) == 0)
			break;
	}
	if (role == NULL)
	{
		role = allocate(sizeof(Role) + database_count * sizeof(Quota));
		(void) snprintf(role->name, sizeof(role->name), "%s", name);
		TAILQ_INSERT_TAIL(&roles, role, link);
	}
	role->references++;
	return role;
}

void
role_release(Role *role)
{
	if (--role->references > 0)
		return;
	TAILQ_REMOVE(&roles, role, link);
	free(role);
}

Quota *
quota_of(QuotaKind kind, Role *role, int database)
{
	switch (kind)
	{
		case QUOTA_POOL:
			return &role->pools[database];
		case QUOTA_ROLE:
			return &role->quota;
		case QUOTA_DATABASE:
			return &databases[database];
		default:
			return &server;
	}
}

/* Add to the counts of all quotas to which the backend belongs. */
void
quota_count(const Backend *backend, int backends, int blocked, int closing)
{
	for (QuotaKind kind = 0; kind < QUOTA_KINDS; kind++)
	{
		Quota	   *quota = quota_of(kind, backend->role, backend->database);

		quota->backends += backends;
		quota->blocked += blocked;
		quota->closing += closing;
	}
}

int
quota_limit(const Quota *quota)
{
	int			limit = quota->limit > 0 ? quota->limit : INT_MAX;

	return quota->ceiling_until > now && quota->ceiling < limit ? quota->ceiling : limit;
}

/* Has a limit been lowered below the number of backends that stay? */
bool
quota_exceeded(const Backend *backend)
{
	for (QuotaKind kind = 0; kind < QUOTA_KINDS; kind++)
	{
		const Quota *quota = quota_of(kind, backend->role, backend->database);

		if (quota->backends - quota->closing > quota_limit(quota))
			return true;
	}
	return false;
}

/* A quarter of each limit is kept for commands that do not block. */
bool
quota_too_many_blocked(const Backend *backend)
{
	for (QuotaKind kind = 0; kind < QUOTA_KINDS; kind++)
	{
		const Quota *quota = quota_of(kind, backend->role, backend->database);

		if (quota->blocked > (int64_t) quota_limit(quota) * 3 / 4)
			return true;
	}
	return false;
}

/* The server has refused a connection.  Returns false if the quota has no backend to share. */
bool
quota_lower(Quota *quota)
{
	if (quota->backends == 0)
		return false;
	quota->ceiling = quota->backends;
	quota->ceiling_until = now + CEILING_MS;
	return true;
}
