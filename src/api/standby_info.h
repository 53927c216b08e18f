/*
 * standby_info.h
 *	  The health of a hot standby's streams.
 */
#ifndef STREAM_API_STANDBY_INFO_H
#define STREAM_API_STANDBY_INFO_H

#include "api/api.h"

typedef struct StandbyInfo
{
	int64		unloaded;		/* streams that do not fit into memory */
	const char *error;			/* why no stream can be read; NULL: they can */
	bool		promotable;
} StandbyInfo;

/* False: this server is not a standby. */
extern bool api_standby(StandbyInfo *info);

#endif							/* STREAM_API_STANDBY_INFO_H */
