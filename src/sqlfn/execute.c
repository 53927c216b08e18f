/*
 * execute.c
 *	  EXECUTE checks for functions that are another route to a documented one.
 *
 * A new function is executable by PUBLIC, so it would bypass a REVOKE on the
 * function that it extends.  Copying privileges in the update script is not
 * enough: an old dump or provisioning script revokes only the functions that
 * it knows.  The new function therefore checks the released one on each call.
 * The manual's "Privileges" lists these checks; no other function needs one.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/syscache.h"

#include "compat.h"
#include "api/api.h"
#include "sqlfn/execute.h"

#define CACHE_SIZE	16

/* Only the lookup is cached, not the privilege. */
typedef struct CachedFunction
{
	const char *symbol;
	Oid			oid;
} CachedFunction;

static CachedFunction cache[CACHE_SIZE];
static int	next_slot;

/* The symbol of a function whose defaults changed in 0.15.0 has a suffix, which callers omit. */
static bool
has_symbol(HeapTuple function, const char *symbol)
{
	bool		isnull;
	Datum		source = SysCacheGetAttr(PROCOID, function, Anum_pg_proc_prosrc, &isnull);
	const char *its = isnull ? "" : TextDatumGetCString(source);
	Size		len = strlen(symbol);

	return strncmp(its, symbol, len) == 0 && (its[len] == '\0' || strcmp(its + len, "_0_15") == 0);
}

static Oid
find_function(const char *name, const char *symbol)
{
	Oid			schema = api_schema();
	CatCList   *overloads = SearchSysCacheList1(PROCNAMEARGSNSP, CStringGetDatum(name));
	Oid			released = InvalidOid;

	for (int i = 0; i < overloads->n_members && !OidIsValid(released); i++)
	{
		HeapTuple	tuple = &overloads->members[i]->tuple;
		const FormData_pg_proc *form = (Form_pg_proc) GETSTRUCT(tuple);

		if (form->pronamespace == schema && form->prolang == ClanguageId &&
			has_symbol(tuple, symbol))
			released = form->oid;
	}
	ReleaseSysCacheList(overloads);
	return released;
}

static Oid
cached_function(const char *name, const char *symbol)
{
	Oid			oid;

	/* The extension may have been dropped and created again. */
	for (int i = 0; i < CACHE_SIZE; i++)
		if (cache[i].symbol == symbol &&
			SearchSysCacheExists1(PROCOID, ObjectIdGetDatum(cache[i].oid)))
			return cache[i].oid;
	oid = find_function(name, symbol);
	cache[next_slot] = (CachedFunction) {symbol, oid};
	next_slot = (next_slot + 1) % CACHE_SIZE;
	return oid;
}

bool
may_execute(const char *name, const char *symbol)
{
	Oid			released = cached_function(name, symbol);

	return OidIsValid(released) &&
		ProcedureAclCheck(released, GetUserId(), ACL_EXECUTE) == ACLCHECK_OK;
}

void
require_execute(const char *name, const char *symbol)
{
	if (!may_execute(name, symbol))
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_FUNCTION, name);
}
