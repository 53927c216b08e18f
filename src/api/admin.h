/*
 * admin.h
 *	  Creating, configuring and dropping streams, and their privileges.
 */
#ifndef STREAM_API_ADMIN_H
#define STREAM_API_ADMIN_H

#include "api/api.h"

/* What is not given, NULL or -1 stays as it is. */
typedef struct ConfigChange
{
	int64		idmp_duration;
	OptInt		idmp_maxsize;
	OptInt		node_max_bytes;
	OptInt		node_max_entries;
	OptInt		maxlen;
	const Interval *maxage;
	MaxageOrigin maxage_origin;
	OptInt		maxbytes;
	int			refs;			/* a Refs; REFS_SQL_DEFAULT removes the option */
	int			delete_acked;	/* a bool */
	OptInt		publish;		/* a bool */
} ConfigChange;

/* False if there was nothing to do.  command is for error messages. */
extern bool api_create(const char *command, KeyArg key, bool if_not_exists);
extern bool api_drop(KeyArg key);

/* XSETID, XCFGSET, RENAMENX */
extern void api_set_id(KeyArg key, StreamId last, OptInt added, const StreamId *max_deleted);
extern void api_configure(KeyArg key, const ConfigChange *change);
extern void api_set_maxage_origin(KeyArg key, MaxageOrigin origin);
extern void api_rename(KeyArg from, KeyArg to);

/* Grant or revoke a comma-separated list of privileges.  InvalidOid is PUBLIC. */
extern void api_grant(KeyArg key, const char *privileges, Oid grantee, bool give);
extern void api_grant_default(Oid owner, const char *privileges, Oid grantee, bool give);
extern void api_set_owner(KeyArg key, Oid owner);

/* From now on, the streams that this session creates get Redis' idmp_maxsize. */
extern void api_create_as_redis(void);

#endif							/* STREAM_API_ADMIN_H */
