/*
 * port.c
 *	  Settings and start-up of the Redis port.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "utils/guc.h"
#include "utils/varlena.h"

#include "api/parking.h"
#include "resp/admission.h"
#include "resp/port.h"
#include "resp/supervisor.h"

int			strm_redis_port;
char	   *strm_redis_address;
char	   *strm_redis_database;
char	   *strm_redis_user;
int			strm_redis_backends;

static int	redis_buffers;
static char *redis_client;

List *
port_split_list(const char *setting)
{
	List	   *items;

	return SplitGUCList(pstrdup(setting), ',', &items) ? items : NIL;
}

bool
port_reload_settings(void)
{
	if (!ConfigReloadPending)
		return false;
	ConfigReloadPending = false;
	ProcessConfigFile(PGC_SIGHUP);
	return true;
}

static bool
check_list(char **value, void **extra, GucSource source)
{
	if (port_split_list(*value) != NIL)
		return true;
	GUC_check_errdetail("The list is empty or malformed.");
	return false;
}

static bool
check_name(char **value, void **extra, GucSource source)
{
	if (strlen(*value) < NAMEDATALEN)
		return true;
	GUC_check_errdetail("A name has at most %d bytes.", NAMEDATALEN - 1);
	return false;
}

static bool
check_databases(char **value, void **extra, GucSource source)
{
	List	   *names = port_split_list(*value);
	ListCell   *cell;

	foreach(cell, names)
	{
		char	   *name = lfirst(cell);

		if (name[0] == '\0' || !check_name(&name, extra, source))
			return false;
	}
	return check_list(value, extra, source);
}

void
strm_port_init(void)
{
	DefineCustomIntVariable("stream.redis_port",
							"TCP port for Redis clients.",
							"0 keeps the port closed.",
							&strm_redis_port, 0, 0, 65535,
							PGC_POSTMASTER, 0, NULL, NULL, NULL);
	DefineCustomStringVariable("stream.redis_address",
							   "Host names or IP addresses on which the Redis endpoint listens.",
							   "A comma-separated list, as in listen_addresses.",
							   &strm_redis_address, "localhost",
							   PGC_POSTMASTER, GUC_LIST_INPUT, check_list, NULL, NULL);
	DefineCustomStringVariable("stream.redis_database",
							   "Databases that Redis clients can select.",
							   "A comma-separated list. SELECT 0 is the first.",
							   &strm_redis_database, "postgres",
							   PGC_POSTMASTER, GUC_LIST_INPUT, check_databases, NULL, NULL);
	DefineCustomStringVariable("stream.redis_user",
							   "Role that the Redis user \"default\" stands for.",
							   "If it is empty, clients must name a role.",
							   &strm_redis_user, "",
							   PGC_POSTMASTER, 0, check_name, NULL, NULL);
	DefineCustomIntVariable("stream.redis_backends",
							"Maximum number of connections that the Redis endpoint uses.",
							"0 means half of max_connections.",
							&strm_redis_backends, 0, 0, 10000,
							PGC_POSTMASTER, 0, NULL, NULL, NULL);
	DefineCustomIntVariable("stream.redis_buffers",
							"Maximum memory for the commands and replies of all Redis clients.",
							"Beyond it, the client that holds most is closed.",
							&redis_buffers, 2048, 16, INT_MAX / 1024,
							PGC_SIGHUP, GUC_UNIT_MB, NULL, NULL, NULL);

	/* The login hook reads it from the startup packet, before settings are processed. */
	DefineCustomStringVariable("stream.redis_client",
							   "The Redis client for which the listener opened this connection.",
							   NULL, &redis_client, "", PGC_BACKEND,
							   GUC_NOT_IN_SAMPLE | GUC_NO_SHOW_ALL | GUC_DISALLOW_IN_FILE,
							   NULL, NULL, NULL);

	if (strm_redis_port != 0 && !IsBinaryUpgrade)
	{
#ifndef __linux__
		ereport(FATAL,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the Redis endpoint is only supported on Linux"),
				 errhint("Set stream.redis_port to 0, or run the server in a Linux container.")));
#endif
		admission_init();
		supervisor_register();
	}
}
