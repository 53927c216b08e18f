/*
 * old_signatures.c
 *	  GRANT and REVOKE on the signatures that 0.2.0 replaced.
 *
 * Dumps and provisioning scripts of 0.1.0 name them.  They cannot exist as
 * functions beside their successors, because calls would be ambiguous.  So the
 * statement is redirected to the successors, which also keeps a REVOKE
 * effective.  The list is closed: a released signature no longer changes.
 */
#include "postgres.h"

#include "lib/stringinfo.h"
#include "parser/parse_func.h"
#include "parser/parse_type.h"
#include "parser/parser.h"
#include "utils/builtins.h"

#include "module/upgrade.h"

#define KEY			"stream.stream"
#define TEXT		",pg_catalog.text"
#define TRIM		",boolean,bigint,stream.streampos,boolean"
#define XADD		KEY ",stream.streamfields,stream.streampos" TRIM ",bigint" TEXT TEXT TEXT
#define XCFGSET		KEY ",interval,bigint,bigint,bigint"
#define LIMITS		",bigint,interval,bigint" TEXT ",boolean"
#define XGROUP_SET	KEY TEXT ",interval,bigint" TEXT ",boolean"
#define XNACK		KEY TEXT TEXT ",stream.streamids,bigint,boolean,interval"
#define XADD_MANY(swapped) \
	KEY ",stream.streamfields[],stream.streamid[]" TRIM swapped TEXT TEXT "[]"

typedef struct Successor
{
	const char *name;
	const char *old_types;		/* NULL: the name without an argument list */
	const char *new_types;
} Successor;

static const Successor successors[] = {
	{"xadd", XADD, XADD ",interval"},
	{"xadd", XADD, KEY ",stream.exactid,stream.streamfields"},
	{"xadd_many", XADD_MANY(TEXT ",bigint"), XADD_MANY(",bigint" TEXT)},
	{"xadd_many", NULL, XADD_MANY(",bigint" TEXT)},
	{"xcfgset", XCFGSET, XCFGSET LIMITS},
	{"xcfgset", NULL, XCFGSET LIMITS},
	{"xgroup_set", XGROUP_SET, XGROUP_SET ",interval[],boolean" TEXT},
	{"xnack", XNACK, XNACK TEXT},
};

static bool
function_exists(ObjectWithArgs *function)
{
	return OidIsValid(LookupFuncWithArgs(OBJECT_ROUTINE, function, true));
}

/* Is it the old signature, and has the database no such function any more? */
static bool
is_replaced_by(ObjectWithArgs *function, const Successor *successor)
{
	StringInfoData types;
	ListCell   *cell;

	if (strcmp(strVal(llast(function->objname)), successor->name) != 0)
		return false;
	if (successor->old_types == NULL)
		return function->args_unspecified;
	initStringInfo(&types);
	foreach(cell, function->objargs)
	{
		Oid			type = LookupTypeNameOid(NULL, lfirst(cell), false);

		appendStringInfo(&types, "%s%s", types.len > 0 ? "," : "", format_type_be_qualified(type));
	}
	return strcmp(types.data, successor->old_types) == 0 && !function_exists(function);
}

/* The same name, qualified as it was written, with other argument types. */
static ObjectWithArgs *
with_types(const ObjectWithArgs *function, const char *types)
{
	List	   *parsed = raw_parser(psprintf("GRANT ALL ON FUNCTION f(%s) TO PUBLIC", types),
									RAW_PARSE_DEFAULT);
	const GrantStmt *stmt = (GrantStmt *) linitial_node(RawStmt, parsed)->stmt;
	ObjectWithArgs *result = linitial(stmt->objects);

	result->objname = function->objname;
	return result;
}

void
replace_old_signatures(GrantStmt *stmt)
{
	List	   *objects = NIL;
	ListCell   *cell;

	foreach(cell, stmt->objects)
	{
		ObjectWithArgs *function = lfirst(cell);
		List	   *replacements = NIL;

		for (size_t i = 0; i < lengthof(successors); i++)
			if (is_replaced_by(function, &successors[i]))
			{
				ObjectWithArgs *replacement = with_types(function, successors[i].new_types);

				if (function_exists(replacement))
					replacements = lappend(replacements, replacement);
			}
		objects = list_concat(objects, replacements != NIL ? replacements : list_make1(function));
	}
	stmt->objects = objects;
}
