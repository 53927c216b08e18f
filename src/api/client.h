/*
 * client.h
 *	  How a session that serves an SQL client waits for entries.
 */
#ifndef STREAM_API_CLIENT_H
#define STREAM_API_CLIENT_H

#include "api/api.h"
#include "xact/client.h"

/* The arguments are those of Blocking. */
static inline Blocking
client_blocking(int64 timeout, void (*commit) (void))
{
	return (Blocking) {timeout, commit, client_sleep, client_check};
}

#endif							/* STREAM_API_CLIENT_H */
