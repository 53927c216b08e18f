/*
 * port.h
 *	  Settings and start-up of the Redis port.
 */
#ifndef STREAM_RESP_PORT_H
#define STREAM_RESP_PORT_H

#include "nodes/pg_list.h"

extern int	strm_redis_port;
extern char *strm_redis_address;
extern char *strm_redis_database;
extern char *strm_redis_user;
extern int	strm_redis_backends;

/* Define the settings.  If the port is open, also install the login hook and the supervisor. */
extern void strm_port_init(void);

/* The items of a comma-separated setting, palloc'd; NIL if it is malformed. */
extern List *port_split_list(const char *setting);

/* Act on a pending reload, as the server does between statements.  False: there is none. */
extern bool port_reload_settings(void);

#endif							/* STREAM_RESP_PORT_H */
