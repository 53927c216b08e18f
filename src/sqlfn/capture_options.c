/*
 * capture_options.c
 *	  The options of an xcapture trigger, checked when it is created and again when it fires.
 */
#include "postgres.h"

#include "utils/rel.h"

#include "sqlfn/capture_options.h"

static bool
is_reserved(const char *name)
{
	return strcmp(name, "tg_op") == 0 || strcmp(name, "tg_table") == 0 ||
		strcmp(name, "tg_schema") == 0 || strcmp(name, "tg_old") == 0 ||
		strncmp(name, "tg_old_", strlen("tg_old_")) == 0;
}

static void
check_columns(Relation table, int elevel)
{
	TupleDesc	desc = RelationGetDescr(table);

	for (int i = 0; i < desc->natts; i++)
	{
		const char *name = NameStr(TupleDescAttr(desc, i)->attname);

		if (is_reserved(name))
			ereport(elevel,
					(errcode(ERRCODE_RESERVED_NAME),
					 errmsg("cannot capture column \"%s\" of table \"%s\" with options",
							name, RelationGetRelationName(table)),
					 errdetail("Entries use the names tg_op, tg_table, tg_schema, tg_old and "
							   "tg_old_COLUMN."),
					 errhint("Rename the column.")));
	}
}

/* Returns false if there is no such option. */
static bool
set_option(CaptureOptions *options, const char *name)
{
	if (strcmp(name, "json") == 0)
		options->json = true;
	else if (strcmp(name, "old") == 0)
		options->old = true;
	else
		return false;
	return true;
}

CaptureOptions
capture_read_options(Relation table, char *const *args, int nargs, int elevel)
{
	CaptureOptions options = {0};

	/* A single argument has always been a stream's name, whatever it says. */
	if (nargs > 1 && set_option(&options, args[0]))
		ereport(elevel,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("xcapture option \"%s\" is in the place of the stream's name", args[0]),
				 errhint("Name the stream first, as in xcapture('changes', 'json', 'old').")));
	for (int i = 1; i < nargs; i++)
	{
		if (!set_option(&options, args[i]))
			ereport(elevel,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("unrecognized xcapture option \"%s\"", args[i]),
					 errhint("The stream's name may be followed by 'json' and 'old', as separate "
							 "arguments.")));
	}
	if (options.json || options.old)
		check_columns(table, elevel);
	return options;
}
