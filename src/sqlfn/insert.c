/*
 * insert.c
 *	  Views to write to: stream.append, to add entries with INSERT and COPY, and
 *	  stream.streams, to make streams.
 *
 * The first is empty; its INSTEAD OF trigger adds each row by xadd's rules and
 * puts the id given into the row, for RETURNING.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "commands/trigger.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "api/admin.h"
#include "api/produce.h"
#include "sqlfn/sqlfn.h"

enum
{
	Anum_append_key = 1,
	Anum_append_fields,
	Anum_append_id
};

#define Anum_streams_stream	1

/* The trigger must be called for an INSERT into that view of ours: the columns
 * of another would be misread. */
static TriggerData *
check_view(FunctionCallInfo fcinfo, const char *function, const char *view)
{
	TriggerData *data = (TriggerData *) fcinfo->context;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_INSTEAD(data->tg_event) ||
		!TRIGGER_FIRED_BY_INSERT(data->tg_event) ||
		RelationGetRelid(data->tg_relation) != get_relname_relid(view, api_schema()))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("%s() must be called as a trigger of stream.%s", function, view)));
	return data;
}

static Datum
column(TriggerData *data, int attnum, const char *name)
{
	bool		isnull;
	Datum		value = heap_getattr(data->tg_trigtuple, attnum,
									 RelationGetDescr(data->tg_relation), &isnull);

	if (isnull && name != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("column \"%s\" of stream.%s must not be null", name,
						RelationGetRelationName(data->tg_relation))));
	return isnull ? (Datum) 0 : value;
}

PG_FUNCTION_INFO_V1(stream_append_row);
Datum
stream_append_row(PG_FUNCTION_ARGS)
{
	TriggerData *data = check_view(fcinfo, "append_row", "append");
	KeyArg		key;
	StreamPos	pos = {.kind = POS_AUTO};
	Datum		given;
	Datum		fields;
	StreamId	id;
	AddOptions	options = {.id = &pos};
	int			attnum = Anum_append_id;
	Datum		value = PointerGetDatum(&id);
	bool		isnull = false;

	options.db = api_use("INSERT into stream.append", true);
	key = key_from_text(DatumGetTextPP(column(data, Anum_append_key, "key")));
	fields = column(data, Anum_append_fields, "fields");
	given = column(data, Anum_append_id, NULL);
	if (given != (Datum) 0)
	{
		pos.kind = POS_ID;
		pos.id = *DatumGetStreamIdP(given);
	}
	(void) api_add(key, DatumGetStreamFieldsP(fields), &options, &id);
	return PointerGetDatum(heap_modify_tuple_by_cols(data->tg_trigtuple,
													 RelationGetDescr(data->tg_relation),
													 1, &attnum, &value, &isnull));
}

static void
refuse_other_columns(TriggerData *data)
{
	TupleDesc	desc = RelationGetDescr(data->tg_relation);

	for (int attnum = Anum_streams_stream + 1; attnum <= desc->natts; attnum++)
		if (!heap_attisnull(data->tg_trigtuple, attnum, desc))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("cannot insert into column \"%s\" of stream.streams",
							NameStr(TupleDescAttr(desc, attnum - 1)->attname)),
					 errhint("Use stream.xdeclare() to set a stream's options.")));
}

/* Creates an empty stream of that name. */
PG_FUNCTION_INFO_V1(stream_make_row);
Datum
stream_make_row(PG_FUNCTION_ARGS)
{
	TriggerData *data = check_view(fcinfo, "make_row", "streams");
	KeyArg		key = key_from_text(DatumGetTextPP(column(data, Anum_streams_stream, "stream")));

	refuse_other_columns(data);
	(void) api_create("INSERT into stream.streams", key, false);
	return PointerGetDatum(data->tg_trigtuple);
}
