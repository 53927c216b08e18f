/*
 * capture_guard.c
 *	  Only a table's owner may create an xcapture trigger on it.
 *
 * xcapture adds with the owner's privileges, so a role that merely has the TRIGGER privilege could
 * use it to write to any of the owner's streams.  The catalog does not record who created a
 * trigger, which leaves creation as the only time to check.  The hook also sees CREATE OR REPLACE
 * and the copies on partitions.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_trigger.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "module/hooks.h"

static object_access_hook_type next_hook;

static void
check_creator(const FormData_pg_trigger *trigger)
{
	Relation	table;

	if (get_func_namespace(trigger->tgfoid) != get_namespace_oid("stream", true) ||
		strcmp(get_func_name(trigger->tgfoid), "xcapture") != 0)
		return;
	table = table_open(trigger->tgrelid, NoLock);
	if (!has_privs_of_role(GetUserId(), table->rd_rel->relowner))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("must be owner of table %s to create an xcapture trigger",
						RelationGetRelationName(table)),
				 errdetail("The trigger adds entries with the privileges of the table's owner.")));
	table_close(table, NoLock);
}

static void
object_accessed(ObjectAccessType access, Oid class, Oid object, int subid, void *arg)
{
	Relation	triggers;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (next_hook != NULL)
		next_hook(access, class, object, subid, arg);
	if (access != OAT_POST_CREATE || class != TriggerRelationId)
		return;
	triggers = table_open(TriggerRelationId, AccessShareLock);
	ScanKeyInit(&key, Anum_pg_trigger_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(object));
	/* The current command wrote the row, so the catalog snapshot may not see it. */
	scan = systable_beginscan(triggers, TriggerOidIndexId, true, SnapshotSelf, 1, &key);
	tuple = systable_getnext(scan);
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "could not find new trigger %u", object);
	check_creator((Form_pg_trigger) GETSTRUCT(tuple));
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
}

void
strm_capture_init(void)
{
	next_hook = object_access_hook;
	object_access_hook = object_accessed;
}
