/*
 * table_guards.c
 *	  Refusing DDL that would break the extension's tables.
 *
 * The library uses its tables below the executor, as the extension's scripts have laid them out.
 * The rule: a statement fails with 0A000 if the library would crash, misread rows or lose changes
 * after it.  All other DDL stays allowed, such as a plain or partial index, a storage parameter or
 * another tablespace.  So these are refused:
 *
 *	- A trigger other than our own.  It would not fire, so a tool that tracks changes with one, as
 *	  pg_repack does, would silently lose or repeat entries.
 *	- A change to the columns, or to another kind of table access method.
 *	- An expression index that the library would have to maintain.  Evaluating it would run a
 *	  user's code in a superuser's worker.
 *	- CLUSTER on an index that the library does not maintain.  It would drop the newer rows.
 *	- A new name for the schema.  Our queries name it, some run as a superuser, and any role might
 *	  take a name that is free.
 *
 * Scripts that treat all tables alike recreate triggers, set replica identities and force row-level
 * security.  They succeed, and what the library depends on is put back after each statement.
 *
 * Existing databases may have such changes, which heap/layout.h checks for.  pg_dump omits them,
 * except for pg_upgrade, which is therefore exempt, as are extension scripts.  stream.repair allows
 * columns to be changed, and so to be changed back.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "commands/trigger.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "compat.h"
#include "heap/latest.h"
#include "heap/layout.h"
#include "heap/outbox.h"
#include "heap/own_function.h"
#include "load/load.h"
#include "module/hooks.h"

/* Is this one of our tables, and the statement not exempt?  Users can have tables in our schema. */
static bool
is_guarded(Oid table)
{
	Oid			extension;

	if (creating_extension || IsBinaryUpgrade ||
		get_rel_namespace(table) != get_namespace_oid("stream", true) ||
		get_rel_relkind(table) != RELKIND_RELATION)
		return false;
	extension = get_extension_oid("stream", true);
	return OidIsValid(extension) && getExtensionOfObject(RelationRelationId, table) == extension;
}

/* --- triggers --- */

/* When the extension's trigger of this name and function fires, or 0 if there is none. */
static char
own_firing(const char *name, Oid function)
{
	static const struct
	{
		const char *name;
		const char *function;
		char		firing;
	}			own[] = {
		{"guard", "guard", TRIGGER_FIRES_ALWAYS},
		{"guard_truncate", "guard", TRIGGER_FIRES_ALWAYS},
		{"turn_off", "handler_off", TRIGGER_FIRES_ALWAYS},
		{"zz_receive", "receive", TRIGGER_FIRES_ON_REPLICA}
	};

	for (Size i = 0; i < lengthof(own); i++)
		if (strcmp(name, own[i].name) == 0 && is_own_function(function, own[i].function))
			return own[i].firing;
	return 0;
}

/* Only the table's owner may create one, since its WHEN condition would run as that owner. */
static bool
is_own_trigger(const FormData_pg_trigger *trigger)
{
	Relation	rel = table_open(trigger->tgrelid, NoLock);
	bool		by_owner = has_privs_of_role(GetUserId(), rel->rd_rel->relowner);

	table_close(rel, NoLock);
	return by_owner && own_firing(NameStr(trigger->tgname), trigger->tgfoid) != 0;
}

void
guard_trigger(const FormData_pg_trigger *trigger)
{
	/*
	 * A restore creates the triggers of foreign keys.  Those on the outbox are for the rows of a
	 * subscription, which do fire them.
	 */
	if (!trigger->tgisinternal && is_guarded(trigger->tgrelid) &&
		trigger->tgrelid != outbox_oid() && !is_own_trigger(trigger))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot create trigger \"%s\" on table \"stream.%s\"",
						NameStr(trigger->tgname), get_rel_name(trigger->tgrelid)),
				 errdetail("The extension writes to this table without firing triggers, so the "
						   "trigger would miss changes."),
				 errhint("Run pg_repack with --exclude-extension=stream, and use VACUUM to reclaim "
						 "space. To react to new entries, use stream.xhandle().")));
}

/* CREATE TRIGGER cannot say in which sessions a trigger fires. */
void
keep_trigger_firing(const CreateTrigStmt *stmt)
{
	Oid			table = RangeVarGetRelid(stmt->relation, NoLock, true);
	char		firing = 0;
	Relation	rel;

	if (!OidIsValid(table) || !is_guarded(table))
		return;
	CommandCounterIncrement();
	rel = table_open(table, ShareRowExclusiveLock);
	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
		if (strcmp(rel->trigdesc->triggers[i].tgname, stmt->trigname) == 0)
			firing = own_firing(stmt->trigname, rel->trigdesc->triggers[i].tgfoid);
	if (firing != 0)
		SetTriggers(rel, stmt->trigname, firing, ShareRowExclusiveLock);
	table_close(rel, NoLock);
}

/* --- replica identity and row-level security --- */

/*
 * The library deletes rows past the server's check for a replica identity.  Without one, a follower
 * would silently keep them.  Returns the identity to set, or NULL if the present one will do.
 */
static const char *
needed_identity(Relation rel)
{
	static const struct
	{
		const char *name;
		bool		has_key;	/* also on the follower */
	}			tables[] = {
		{"catalog", true}, {"default_privilege", false}, {"delay", true}, {"fence", false},
		{"handler", true}, {"prepared", true}, {"privilege", false}, {"redis_keys", true},
		{"shelf", true}, {"state", true}
	};
	char		identity = rel->rd_rel->relreplident;

	for (Size i = 0; i < lengthof(tables) && identity != REPLICA_IDENTITY_FULL; i++)
	{
		if (strcmp(RelationGetRelationName(rel), tables[i].name) != 0)
			continue;
		if (!tables[i].has_key)
			return "FULL";
		if (identity != REPLICA_IDENTITY_DEFAULT)
			return "DEFAULT";
		return OidIsValid(RelationGetReplicaIndex(rel)) ? NULL : "FULL";
	}
	return NULL;
}

static void
put_back(const char *table, const char *setting, const char *reason)
{
	ereport(NOTICE,
			(errmsg("table \"stream.%s\" gets %s", table, setting),
			 errdetail_internal("%s", reason)));
	SPI_connect();
	if (SPI_execute(psprintf("ALTER TABLE stream.%s %s", quote_identifier(table), setting), false,
					0) != SPI_OK_UTILITY)
		elog(ERROR, "could not alter table \"stream.%s\"", table);
	SPI_finish();
}

/*
 * The statement that this runs comes here again, and so finds the next fault, or a missing primary
 * key.  Our queries run as the tables' owner, from whom no policy may hide rows.
 */
void
keep_table_settings(const AlterTableStmt *stmt)
{
	Oid			table = RangeVarGetRelid(stmt->relation, NoLock, true);
	const char *identity;
	const char *name;
	bool		forced;
	Relation	rel;

	if (!OidIsValid(table) || !is_guarded(table))
		return;
	CommandCounterIncrement();
	rel = table_open(table, AccessShareLock);
	identity = needed_identity(rel);
	forced = rel->rd_rel->relforcerowsecurity;
	name = pstrdup(RelationGetRelationName(rel));
	table_close(rel, AccessShareLock);
	if (identity != NULL)
		put_back(name, psprintf("REPLICA IDENTITY %s", identity),
				 "A follower would miss its deletions otherwise.");
	else if (forced)
		put_back(name, "NO FORCE ROW LEVEL SECURITY",
				 "The extension reads and writes all its rows as its owner.");
}

/* --- columns --- */

/*
 * ALTER TABLE is judged by its result, because many of its subcommands change columns, also those
 * of other tables than the one that it names.
 */
typedef struct OldTable
{
	Oid			oid;
	const struct TableAmRoutine *method;
	TupleDesc	columns;
} OldTable;

static AlteredTables *altered;	/* of the innermost utility statement, or NULL */

AlteredTables *
guard_collect_in(AlteredTables *tables)
{
	AlteredTables *outer = altered;

	altered = tables;
	return outer;
}

/* The server calls its hook before a change becomes visible, so the first call sees none. */
static void
remember_table(Oid table)
{
	MemoryContext context;
	Relation	rel;
	OldTable   *old;

	for (int i = 0; i < list_length(altered->old); i++)
		if (((OldTable *) list_nth(altered->old, i))->oid == table)
			return;
	rel = table_open(table, AccessShareLock);
	context = MemoryContextSwitchTo(altered->context);
	old = palloc(sizeof(OldTable));
	*old = (OldTable) {table, rel->rd_tableam, CreateTupleDescCopy(RelationGetDescr(rel))};
	altered->old = lappend(altered->old, old);
	MemoryContextSwitchTo(context);
	table_close(rel, AccessShareLock);
}

/* A dropped column has no type.  Values of plain storage are read without detoasting. */
static bool
is_unchanged(const OldTable *old, Relation rel)
{
	TupleDesc	columns = RelationGetDescr(rel);

	if (columns->natts != old->columns->natts || rel->rd_tableam != old->method)
		return false;
	for (int i = 0; i < columns->natts; i++)
	{
		Form_pg_attribute was = TupleDescAttr(old->columns, i);
		Form_pg_attribute is = TupleDescAttr(columns, i);

		if (is->atttypid != was->atttypid || is->attcollation != was->attcollation ||
			(was->attstorage == TYPSTORAGE_PLAIN && is->attstorage != TYPSTORAGE_PLAIN))
			return false;
	}
	return true;
}

void
guard_columns(const AlteredTables *tables)
{
	for (int i = 0; i < list_length(tables->old); i++)
	{
		const OldTable *old = list_nth(tables->old, i);
		Relation	rel;

		CommandCounterIncrement();
		rel = table_open(old->oid, AccessShareLock);
		if (!is_unchanged(old, rel))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot change how table \"stream.%s\" stores its rows",
							RelationGetRelationName(rel)),
					 errdetail("The extension could not read them afterwards."),
					 errhint("Leave schema \"stream\" out. For logical replication, its tables "
							 "need no further key.")));
		table_close(rel, AccessShareLock);
	}
}

/* --- indexes --- */

/* The table on which this new relation is an expression index, or InvalidOid. */
static Oid
table_of_expression_index(Oid relation)
{
	Relation	indexes = table_open(IndexRelationId, AccessShareLock);
	Oid			table = InvalidOid;
	ScanKeyData key;
	LatestScan	scan;
	HeapTuple	row;

	ScanKeyInit(&key, Anum_pg_index_indexrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relation));
	scan = latest_begin(indexes, IndexRelidIndexId, 1, &key);
	row = latest_next(&scan);
	if (row != NULL && !heap_attisnull(row, Anum_pg_index_indexprs, NULL))
		table = ((Form_pg_index) GETSTRUCT(row))->indrelid;
	latest_end(&scan);
	table_close(indexes, AccessShareLock);
	return table;
}

/* The hook also sees the indexes of constraints and partitions. */
static void
guard_index(Oid relation)
{
	Oid			table = table_of_expression_index(relation);

	if (OidIsValid(table) && is_guarded(table) && layout_bars_expressions(get_rel_name(table)))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot create an expression index on table \"stream.%s\"",
						get_rel_name(table)),
				 errdetail("The extension writes to this table without evaluating expressions."),
				 errhint("Index only columns.")));
}

/* The table whose rows will be copied into this new relation, or InvalidOid. */
static Oid
rewritten_table(Oid relation)
{
	Relation	classes = table_open(RelationRelationId, AccessShareLock);
	ScanKeyData key;
	LatestScan	scan;
	HeapTuple	row;
	Oid			table;

	ScanKeyInit(&key, Anum_pg_class_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relation));
	scan = latest_begin(classes, ClassOidIndexId, 1, &key);
	row = latest_next(&scan);
	table = row != NULL ? ((Form_pg_class) GETSTRUCT(row))->relrewrite : InvalidOid;
	latest_end(&scan);
	table_close(classes, AccessShareLock);
	return table;
}

/* CLUSTER need not name its tables, but it creates a relation for each. */
static void
guard_cluster(Oid relation)
{
	Oid			table = rewritten_table(relation);

	if (OidIsValid(table) && is_guarded(table) && !layout_maintains_indexes(get_rel_name(table)))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot cluster table \"stream.%s\"", get_rel_name(table)),
				 errdetail("The extension does not maintain its indexes, so rows would be lost."),
				 errhint("Drop the index, and use VACUUM to reclaim space.")));
}

void
guards_at_access(ObjectAccessType access, Oid class, Oid object, int subid)
{
	if (class != RelationRelationId)
		return;
	if (access == OAT_POST_CREATE && subid == 0)
	{
		guard_index(object);
		if (altered != NULL && altered->clusters)
			guard_cluster(object);
	}
	else if (altered != NULL && !altered->clusters && !strm_repair && is_guarded(object))
		remember_table(object);
}

/* --- the schema --- */

void
guard_rename(const RenameStmt *stmt)
{
	if (stmt->renameType == OBJECT_SCHEMA && strcmp(stmt->subname, "stream") == 0 &&
		is_guarded(get_relname_relid("catalog", get_namespace_oid("stream", true))))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot rename schema \"stream\""),
				 errdetail("The extension finds its tables by that name.")));
}
