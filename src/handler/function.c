/*
 * function.c
 *	  Finding a handler's function.  It goes by name, so replaced or recreated code runs at once.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "handler/handler.h"
#include "sqlfn/execute.h"

static HeapTuple
find_function(const HandlerRow *row, Oid type)
{
	Oid			schema = LookupExplicitNamespace(NameStr(row->schema), false);

	return SearchSysCacheCopy3(PROCNAMEARGSNSP, NameGetDatum(&row->function),
							   PointerGetDatum(buildoidvector(&type, 1)), ObjectIdGetDatum(schema));
}

HandlerFunction
handler_function(const HandlerRow *row)
{
	const char *name = NameStr(row->function);
	Oid			type = GetSysCacheOid2(TYPENAMENSP, Anum_pg_type_oid, CStringGetDatum("job"),
									   ObjectIdGetDatum(api_schema()));
	HeapTuple	single = find_function(row, type);
	HeapTuple	tuple = single != NULL ? single : find_function(row, get_array_type(type));
	const FormData_pg_proc *f;

	if (tuple == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("function %s.%s(stream.job) does not exist", NameStr(row->schema), name),
				 errhint("A handler has one argument, of type stream.job or stream.job[].")));
	f = (Form_pg_proc) GETSTRUCT(tuple);
	if (f->prokind != PROKIND_FUNCTION || f->proretset || f->prorettype != VOIDOID ||
		f->provolatile != PROVOLATILE_VOLATILE)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("handler %s must be a volatile function that returns void", name)));

	/* stream.handlers shows no hint, so the remedy is part of the message. */
	if (f->proowner != row->owner)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("function %s has another owner now; call xhandle() again", name)));
	return (HandlerFunction) {f->oid, type, single == NULL};
}

void
handler_require_execute(const HandlerRow *row, const HandlerFunction *function)
{
	if (ProcedureAclCheck(function->oid, GetUserId(), ACL_EXECUTE) != ACLCHECK_OK)
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, NameStr(row->function));
	require_execute("xreadgroup", "stream_xreadgroup");
	require_execute("xconsume", "stream_xconsume");
	require_execute("xack", "stream_xack");
	require_execute("xnack", "stream_xnack");
}
