/*
 * dropped_roles.c
 *	  What becomes of restored and replicated rows that name a dropped role.
 *
 * DROP ROLE does not see the extension's tables, so their rows can outlast a role.  In a copy they
 * still name no role (types/role.c), and so they grant nothing, even if triggers are disabled.  The
 * guard trigger also gives such a stream an owner, and skips such default privileges.
 */
#include "postgres.h"

#include "access/heapam.h"
#include "access/htup_details.h"
#include "access/xact.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

#include "heap/heap.h"
#include "heap/rows.h"
#include "load/dropped_roles.h"

/* InvalidOid is PUBLIC.  A null is left to the table's constraint. */
static bool
names_dropped_role(Relation rel, HeapTuple row, int attnum)
{
	bool		isnull;
	Datum		role = heap_getattr(row, attnum, RelationGetDescr(rel), &isnull);

	return !isnull && OidIsValid(DatumGetObjectId(role)) && !SearchSysCacheExists1(AUTHOID, role);
}

static HeapTuple
adopt_stream(Relation rel, HeapTuple row)
{
	int			attnum = Anum_catalog_owner;
	Datum		owner = ObjectIdGetDatum(GetUserId());
	bool		isnull;
	Datum		name = heap_getattr(row, Anum_catalog_name, RelationGetDescr(rel), &isnull);

	if (isnull)
		return row;
	ereport(WARNING,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("the owner of stream \"%s\" does not exist", TextDatumGetCString(name)),
			 errdetail("The current role takes its place.")));
	return heap_modify_tuple_by_cols(row, RelationGetDescr(rel), 1, &attnum, &owner, &isnull);
}

/* The dump says that the table had rows, so without a page it would count as left out. */
static void
leave_dead_row(Relation rel, HeapTuple row)
{
	HeapTuple	copy = heap_copytuple(row);

	simple_heap_insert(rel, copy);
	CommandCounterIncrement();
	simple_heap_delete(rel, &copy->t_self);
	heap_freetuple(copy);
}

HeapTuple
dropped_roles_adapt_row(Relation rel, HeapTuple row)
{
	if (RelationGetRelid(rel) == strm_table_oid(TABLE_CATALOG) &&
		names_dropped_role(rel, row, Anum_catalog_owner))
		return adopt_stream(rel, row);
	if (RelationGetRelid(rel) == strm_table_oid(TABLE_DEFAULT_PRIVILEGE) &&
		(names_dropped_role(rel, row, Anum_default_privilege_owner) ||
		 names_dropped_role(rel, row, Anum_default_privilege_grantee)))
	{
		leave_dead_row(rel, row);
		return NULL;
	}
	return row;
}
