/*
 * schema_watch.c
 *	  Tells handler processes that a column or type has changed.
 *
 * PL/pgSQL keeps a variable's old type until the session ends, and may then round values silently.
 *
 * The server's own invalidations do not say whether an object was temporary, so the session that
 * runs the DDL decides.  It invalidates pg_language, which otherwise hardly ever changes.  Such a
 * message also works for prepared transactions.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_class.h"
#include "catalog/pg_language.h"
#include "catalog/pg_type.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "handler/handler.h"

static object_access_hook_type next_hook;
static bool watching;
static bool changed;

/* --- the session that runs DDL --- */

/* A table's row type is renamed and dropped with it. */
static bool
changes_type(ObjectAccessType access, const void *arg)
{
	/* A table rewrite drops a transient table. */
	if (access == OAT_DROP)
		return (((const ObjectAccessDrop *) arg)->dropflags & PERFORM_DELETION_INTERNAL) == 0;
	return access == OAT_POST_ALTER;
}

static void
object_accessed(ObjectAccessType access, Oid class, Oid object, int subid, void *arg)
{
	Oid			schema;

	if (next_hook != NULL)
		next_hook(access, class, object, subid, arg);
	if (class == RelationRelationId && subid > 0)
		schema = get_rel_namespace(object);
	else if (class == TypeRelationId && changes_type(access, arg))
		schema = GetSysCacheOid1(TYPEOID, Anum_pg_type_typnamespace, ObjectIdGetDatum(object));
	else
		return;
	if (!OidIsValid(schema) || isTempNamespace(schema))
		return;
	CacheInvalidateCatalog(LanguageRelationId);
}

void
schema_watch_init(void)
{
	next_hook = object_access_hook;
	object_access_hook = object_accessed;
}

/* --- a handler process --- */

static void
note_change(Datum arg, int cache, uint32 hash)
{
	changed = true;
}

void
schema_watch_begin(void)
{
	if (!watching)
		CacheRegisterSyscacheCallback(LANGOID, note_change, (Datum) 0);
	watching = true;
}

bool
schema_has_changed(void)
{
	AcceptInvalidationMessages();
	return changed;
}
