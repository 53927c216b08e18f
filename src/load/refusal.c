/*
 * refusal.c
 *	  The error for a write to the extension's tables while streams are in use.
 *
 * An insertion is usually a restore.  If that restore has only data, it may itself have put the
 * streams in use, through a trigger on a table that it filled earlier.  A removal usually comes
 * from a test suite that empties every table.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_trigger.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "heap/heap.h"
#include "heap/own_function.h"
#include "load/refusal.h"

#define IN_USE	"The streams of this database are in use."

static bool
take_name(int64 id, const char *name, uint32 len, void *result)
{
	*(char **) result = pnstrdup(name, len);
	return false;
}

/* Is this an enabled xcapture trigger for the stream, or for any stream if that is NULL? */
static bool
captures_into(Relation triggers, HeapTuple tuple, const char *stream)
{
	Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);
	bool		isnull;
	Datum		args = heap_getattr(tuple, Anum_pg_trigger_tgargs, RelationGetDescr(triggers),
									&isnull);

	if (trigger->tgenabled == TRIGGER_DISABLED || trigger->tgnargs == 0 || isnull ||
		!is_own_function(trigger->tgfoid, "xcapture"))
		return false;
	return stream == NULL || strcmp(VARDATA_ANY(DatumGetByteaPP(args)), stream) == 0;
}

/* A sentence that names such a trigger, or an empty string. */
static const char *
describe_capture(const char *stream)
{
	Relation	triggers = table_open(TriggerRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(triggers, InvalidOid, false, NULL, 0, NULL);
	const char *sentence = "";
	HeapTuple	tuple;

	while (sentence[0] == '\0' && (tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);
		const char *table;

		if (!captures_into(triggers, tuple, stream))
			continue;
		table = get_rel_name(trigger->tgrelid);
		if (table != NULL)
			sentence = psprintf(" Trigger \"%s\" on table \"%s\" appends to %s.",
								NameStr(trigger->tgname), table, stream != NULL ? "it" : "them");
	}
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
	return sentence;
}

/* No stream is found if the first writer is this transaction, as with --single-transaction. */
static const char *
describe_first_writer(void)
{
	char	   *oldest = NULL;

	strm_catalog_walk(0, take_name, &oldest);
	if (oldest == NULL && journal_in_use())
		return "This database has had streams, though all have been dropped.";
	if (oldest == NULL)
		return psprintf(IN_USE "%s", describe_capture(NULL));
	return psprintf(IN_USE " The oldest is \"%s\".%s", oldest, describe_capture(oldest));
}

void
refuse_outside_write(const TriggerData *data)
{
	const char *detail = IN_USE;
	const char *hint = "Leave schema \"stream\" out. To reset the streams between tests, their "
		"owner can run SELECT stream.xdrop(stream) FROM stream.streams.";

	if (TRIGGER_FIRED_BY_INSERT(data->tg_event))
	{
		detail = describe_first_writer();
		hint = "Restore into a database where streams have not been used since CREATE EXTENSION. "
			"With --data-only, add --disable-triggers, so that no trigger uses them first.";
	}
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("table \"stream.%s\" cannot be written to by hand",
					RelationGetRelationName(data->tg_relation)),
			 errdetail_internal("%s", detail), errhint("%s", hint)));
}
