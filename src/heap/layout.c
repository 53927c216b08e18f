/*
 * layout.c
 *	  Checking a table's columns and indexes.  See layout.h.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "heap/layout.h"

/* Dropping a column leaves it in place, so only an earlier version's table has fewer. */
void
layout_check_readable(Relation rel, const Layout *layout)
{
	TupleDesc	desc = RelationGetDescr(rel);

	for (int i = 0; i < Min(desc->natts, layout->columns); i++)
	{
		Form_pg_attribute column = TupleDescAttr(desc, i);

		if (column->attisdropped || column->attlen != layout->length[i])
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("table \"stream.%s\" has a changed column",
							RelationGetRelationName(rel)),
					 errdetail("Column %d was dropped, or has another type.", i + 1),
					 errhint("Change its type back with stream.repair on, or restore a backup.")));
	}
}

void
layout_check_width(Relation rel, int columns)
{
	if (RelationGetNumberOfAttributes(rel) > columns)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("table \"stream.%s\" has an added column", RelationGetRelationName(rel)),
				 errdetail("The extension cannot use the table, even if that column is dropped."),
				 errhint("With stream.repair on, drop the added columns of all the extension's "
						 "tables. Then dump the database, and restore it into a new one.")));
}

void
layout_check(Relation rel, const Layout *layout)
{
	layout_check_readable(rel, layout);
	if (!layout->any_width)
		layout_check_width(rel, layout->columns);
}

/*
 * These are written with CatalogTupleInsert and its relatives.  The indexes of stream.delay are
 * maintained in full, and those of the other tables not at all.
 */
bool
layout_bars_expressions(const char *table)
{
	static const char *const tables[] = {
		"catalog", "default_privilege", "handler", "prepared", "privilege", "redis_keys", "shelf",
		"state"
	};

	for (Size i = 0; i < lengthof(tables); i++)
		if (strcmp(table, tables[i]) == 0)
			return true;
	return false;
}

bool
layout_maintains_indexes(const char *table)
{
	return layout_bars_expressions(table) || strcmp(table, "delay") == 0;
}

/* False also if the index has been dropped concurrently. */
static bool
has_expressions(Oid index)
{
	HeapTuple	row = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(index));
	bool		any;

	if (row == NULL)
		return false;
	any = !heap_attisnull(row, Anum_pg_index_indexprs, NULL);
	ReleaseSysCache(row);
	return any;
}

void
layout_check_indexes(Relation rel)
{
	List	   *indexes;

	if (!rel->rd_rel->relhasindex || !layout_bars_expressions(RelationGetRelationName(rel)))
		return;
	indexes = RelationGetIndexList(rel);
	for (int i = 0; i < list_length(indexes); i++)
	{
		Oid			index = list_nth_oid(indexes, i);

		if (has_expressions(index))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("table \"stream.%s\" has an expression index",
							RelationGetRelationName(rel)),
					 errdetail("The extension cannot maintain it."),
					 errhint("Drop index \"stream.%s\".", get_rel_name(index))));
	}
	list_free(indexes);
}
