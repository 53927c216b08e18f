/*
 * gates_roles.h
 *	  The roles that a transaction with too many keys for their own gates has to keep out.
 */
#ifndef STREAM_API_GATES_ROLES_H
#define STREAM_API_GATES_ROLES_H

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

/*
 * The OIDs of the roles that may use these keys, and with all_owned also the current role's
 * streams.  Each key is a uint32 length and the name.  Needs a transaction.
 */
extern List *roles_sharing_keys(const StringInfoData *keys, bool all_owned);

#endif							/* STREAM_API_GATES_ROLES_H */
