/*
 * capture_options.c
 *	  The options of an xcapture trigger, checked when it is created and again when it fires.
 */
#include "postgres.h"

#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "sqlfn/capture_options.h"

#define COLUMNS_PREFIX "columns="

static bool
is_reserved(const char *name)
{
	return strcmp(name, "tg_op") == 0 || strcmp(name, "tg_table") == 0 ||
		strcmp(name, "tg_schema") == 0 || strcmp(name, "tg_old") == 0 ||
		strncmp(name, "tg_old_", strlen("tg_old_")) == 0;
}

void
capture_check_columns(Relation table, const CaptureOptions *options, int elevel)
{
	TupleDesc	desc = RelationGetDescr(table);

	for (int i = 0; i < desc->natts; i++)
	{
		const char *name = NameStr(TupleDescAttr(desc, i)->attname);

		if (is_reserved(name) && capture_includes(options, TupleDescAttr(desc, i)))
			ereport(elevel,
					(errcode(ERRCODE_RESERVED_NAME),
					 errmsg("cannot capture column \"%s\" of table \"%s\"",
							name, RelationGetRelationName(table)),
					 errdetail("Entries use the names tg_op, tg_table, tg_schema, tg_old and "
							   "tg_old_COLUMN."),
					 errhint("Rename the column, or leave it out with 'columns=a,b'.")));
	}
}

static bool
is_column_list(const char *arg)
{
	return strncmp(arg, COLUMNS_PREFIX, strlen(COLUMNS_PREFIX)) == 0;
}

/*
 * Returns the attribute numbers of the listed columns.  They hold only for this table, because each
 * partition numbers its columns itself.
 */
static Bitmapset *
read_column_list(Relation table, const char *trigger, const char *arg, int elevel)
{
	Bitmapset  *columns = NULL;
	List	   *names;
	ListCell   *cell;

	if (!SplitIdentifierString(pstrdup(arg + strlen(COLUMNS_PREFIX)), ',', &names) || names == NIL)
		ereport(elevel,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid column list in xcapture trigger \"%s\"", trigger),
				 errhint("Separate the names with commas, as in 'columns=id,\"Full Name\"'.")));
	foreach(cell, names)
	{
		const char *name = lfirst(cell);
		AttrNumber	attnum = get_attnum(RelationGetRelid(table), name);

		if (!AttrNumberIsForUserDefinedAttr(attnum))
			ereport(elevel,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("xcapture trigger \"%s\" lists unknown column \"%s\" of table \"%s\"",
							trigger, name, RelationGetRelationName(table)),
					 errhint("Correct the column list with CREATE OR REPLACE TRIGGER.")));
		else if (bms_is_member(attnum, columns))
			ereport(elevel,
					(errcode(ERRCODE_DUPLICATE_COLUMN),
					 errmsg("xcapture trigger \"%s\" lists column \"%s\" more than once",
							trigger, name)));
		else
			columns = bms_add_member(columns, attnum);
	}
	return columns;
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

bool
capture_is_option(const char *arg)
{
	CaptureOptions ignored;

	return is_column_list(arg) || set_option(&ignored, arg);
}

CaptureOptions
capture_read_options(Relation table, const char *trigger, char *const *args, int nargs, int elevel)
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
		if (is_column_list(args[i]))
		{
			if (options.columns != NULL)
				ereport(elevel,
						(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
						 errmsg("xcapture trigger \"%s\" has more than one column list", trigger)));
			options.columns = read_column_list(table, trigger, args[i], elevel);
		}
		else if (!set_option(&options, args[i]))
			ereport(elevel,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("unrecognized xcapture option \"%s\"", args[i]),
					 errhint("The stream's name may be followed by 'json', 'old' and "
							 "'columns=a,b', as separate arguments.")));
	}
	if (capture_has_options(&options))
		capture_check_columns(table, &options, elevel);
	return options;
}
