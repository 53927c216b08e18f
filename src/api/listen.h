/*
 * listen.h
 *	  Notifications of new entries.  These calls take effect at once, and no rollback undoes them.
 */
#ifndef STREAM_API_LISTEN_H
#define STREAM_API_LISTEN_H

#include "api/api.h"
#include "store/listen.h"

extern void api_listen(KeyArg key, ListenReason reason);
extern void api_unlisten(KeyArg key);
extern char *api_channel(KeyArg key);

#endif							/* STREAM_API_LISTEN_H */
