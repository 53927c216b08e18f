/*
 * lifecycle.h
 *	  How lifecycle.c learns of statements and catalog changes.  xact.h declares the rest of it.
 */
#ifndef STREAM_LIFECYCLE_H
#define STREAM_LIFECYCLE_H

#include "catalog/objectaccess.h"
#include "nodes/primnodes.h"

/* The work that remains after a utility statement. */
typedef struct LifecycleCommand
{
	const RangeVar *altered;	/* by ALTER TABLE, or NULL */
	char	   *gid;			/* of the prepared transaction that it ends, or NULL */
	bool		discard;		/* it is DISCARD ALL */
} LifecycleCommand;

extern LifecycleCommand lifecycle_before(Node *stmt);
extern void lifecycle_after(const LifecycleCommand *command);

extern void lifecycle_at_access(ObjectAccessType access, Oid class, Oid object, int subid);

#endif							/* STREAM_LIFECYCLE_H */
