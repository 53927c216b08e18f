/*
 * default_names.c
 *	  Noticing changes to a name that selects a stream or a field.
 *
 * A foreign table or an xcapture trigger that names no stream uses the table's name.  After a
 * rename it would use another stream, without an error.  Keeping the old name instead would empty a
 * table that is renamed to follow an xrename, so the user must choose.
 *
 * The hook runs for each table that a command changes, including partitions.  At that point the
 * caches still show the old row, and SnapshotSelf shows the new one.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_foreign_table.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "module/hooks.h"
#include "table/table.h"

/* The row as the command has written it.  The catalog's first column has the table's oid. */
static HeapTuple
new_row(Oid catalog, Oid index, Oid table, int attnum)
{
	Relation	rel = table_open(catalog, AccessShareLock);
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	row;

	ScanKeyInit(&keys[0], 1, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(table));
	ScanKeyInit(&keys[1], Anum_pg_attribute_attnum, BTEqualStrategyNumber, F_INT2EQ,
				Int16GetDatum(attnum));
	scan = systable_beginscan(rel, index, true, SnapshotSelf, attnum != 0 ? 2 : 1, keys);
	row = heap_copytuple(systable_getnext(scan));
	if (!HeapTupleIsValid(row))
		elog(ERROR, "could not find altered relation %u in catalog %u", table, catalog);
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return row;
}

static bool
is_renamed(Oid table, int attnum)
{
	const char *old = attnum != 0 ? get_attname(table, attnum, true) : get_rel_name(table);
	HeapTuple	row;

	if (old == NULL)
		return false;
	if (attnum == 0)
	{
		row = new_row(RelationRelationId, ClassOidIndexId, table, 0);
		return strcmp(NameStr(((Form_pg_class) GETSTRUCT(row))->relname), old) != 0;
	}
	row = new_row(AttributeRelationId, AttributeRelidNumIndexId, table, attnum);
	return strcmp(NameStr(((Form_pg_attribute) GETSTRUCT(row))->attname), old) != 0;
}

static void
check_rename(Oid table, int attnum)
{
	char		kind = get_rel_relkind(table);
	bool		may_capture = kind == RELKIND_RELATION || kind == RELKIND_PARTITIONED_TABLE;
	Relation	rel;

	if ((kind != RELKIND_FOREIGN_TABLE && (attnum != 0 || !may_capture)) ||
		!is_renamed(table, attnum))
		return;
	rel = table_open(table, AccessShareLock);
	if (attnum != 0)
		table_check_rename_column(rel, attnum);
	else
	{
		if (kind == RELKIND_FOREIGN_TABLE)
			table_check_rename(rel);
		capture_check_rename(rel);
	}
	table_close(rel, AccessShareLock);
}

void
default_names_at_access(ObjectAccessType access, Oid class, Oid object, int subid)
{
	if (access == OAT_POST_ALTER && class == RelationRelationId)
		check_rename(object, subid);
	else if (access == OAT_POST_ALTER && class == ForeignTableRelationId)
		table_check_options(object, new_row(class, ForeignTableRelidIndexId, object, 0));
}
