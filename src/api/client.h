/*
 * client.h
 *	  client_sleep, the Blocking.sleep of a session that serves an SQL client.
 */
#ifndef STREAM_API_CLIENT_H
#define STREAM_API_CLIENT_H

#include "xact/client.h"

#endif							/* STREAM_API_CLIENT_H */
