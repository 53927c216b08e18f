/*
 * check_schema.c
 *	  What CREATE EXTENSION asks of a schema that is there already.
 *
 * It must be the superusers' alone.  A role that may make functions there
 * could overload ours, and callers would run its code.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_namespace.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

/* Is there a role that may make functions in the schema and is no superuser? */
static bool
is_open(Oid schema)
{
	HeapTuple	tuple = SearchSysCache1(NAMESPACEOID, ObjectIdGetDatum(schema));
	Datum		value;
	bool		null;
	bool		open;

	if (tuple == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_SCHEMA), errmsg("schema \"stream\" does not exist")));
	open = !superuser_arg(((Form_pg_namespace) GETSTRUCT(tuple))->nspowner);
	value = SysCacheGetAttr(NAMESPACEOID, tuple, Anum_pg_namespace_nspacl, &null);
	if (!null)
	{
		Acl		   *acl = DatumGetAclP(value);

		for (int i = 0; i < ACL_NUM(acl); i++)
		{
			const AclItem *item = &ACL_DAT(acl)[i];

			if ((ACLITEM_GET_PRIVS(*item) & ACL_CREATE) != 0 &&
				(item->ai_grantee == ACL_ID_PUBLIC || !superuser_arg(item->ai_grantee)))
				open = true;
		}
	}
	ReleaseSysCache(tuple);
	return open;
}

/* Has a role that is no superuser left functions or operators there? */
static bool
is_used(Oid schema)
{
	Oid			types[] = {OIDOID};
	Datum		values[] = {ObjectIdGetDatum(schema)};
	bool		used;

	SPI_connect();
	if (SPI_execute_with_args("SELECT FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_roles r ON r.oid = p.proowner"
							  " WHERE p.pronamespace = $1 AND NOT r.rolsuper"
							  " UNION ALL "
							  "SELECT FROM pg_catalog.pg_operator o JOIN pg_catalog.pg_roles r ON r.oid = o.oprowner"
							  " WHERE o.oprnamespace = $1 AND NOT r.rolsuper",
							  1, types, values, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "cannot look into the schema");
	used = SPI_processed > 0;
	SPI_finish();
	return used;
}

PG_FUNCTION_INFO_V1(stream_check_schema);
Datum
stream_check_schema(PG_FUNCTION_ARGS)
{
	Oid			schema = get_namespace_oid("stream", false);

	if (is_open(schema) || is_used(schema))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("schema \"stream\" is open to roles that are not superusers"),
				 errdetail("They could put functions there that are called in place of the extension's."),
				 errhint("Drop or rename the schema, or make it a superuser's and drop their functions.")));
	PG_RETURN_VOID();
}
