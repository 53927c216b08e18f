/*
 * indexes.c
 *	  Finding the indexes that the library cannot do without.
 */
#include "postgres.h"

#include "utils/lsyscache.h"

#include "heap/heap.h"
#include "heap/indexes.h"

/* As in the install script. */
static const struct
{
	const char *name;
	const char *target;
}			definitions[] = {
	{"delay_due", "stream.delay (due, id)"},
	{"redis_keys_expiry", "stream.redis_keys (owner, expires_ms)"},
	{"redis_keys_score", "stream.redis_keys (owner, key, score, tag)"}
};

static int
hint_at_definition(const char *name)
{
	for (Size i = 0; i < lengthof(definitions); i++)
		if (strcmp(name, definitions[i].name) == 0)
			return errhint("Run CREATE INDEX %s ON %s.", name, definitions[i].target);
	return errhint("Give the table's primary key that name again.");
}

Oid
required_index_oid(const char *name)
{
	Oid			oid = get_relname_relid(name, strm_schema_oid());

	if (!OidIsValid(oid))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("index \"stream.%s\" is missing", name),
				 errdetail("It was dropped or renamed, but the extension needs it."),
				 hint_at_definition(name)));
	return oid;
}
