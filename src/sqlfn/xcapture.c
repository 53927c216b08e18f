/*
 * xcapture.c
 *	  xcapture: a trigger that writes the changes of a table into a stream.
 *
 *		CREATE TRIGGER changes AFTER INSERT OR UPDATE OR DELETE ON account
 *			FOR EACH ROW EXECUTE FUNCTION stream.xcapture('account-changes');
 *
 *		{"id": "1", "owner": "Ada", "tg_op": "UPDATE", "tg_table": "account", "tg_schema": "public"}
 *
 * The entry has the new row, or that which was deleted, without the columns that are
 * NULL.  It is added with the rights of the table's owner, whoever changes the table.
 * So only the owner may create such a trigger (capture_guard.c).
 *
 * An UPDATE that changes the row's key also has the old key, as tg_old_<column>.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/partition.h"
#include "catalog/pg_constraint.h"
#include "commands/trigger.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "api/produce.h"
#include "sqlfn/sqlfn.h"

static TriggerData *
check_trigger(FunctionCallInfo fcinfo)
{
	TriggerData *data = (TriggerData *) fcinfo->context;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_AFTER(data->tg_event) ||
		TRIGGER_FIRED_FOR_ROW(data->tg_event) == TRIGGER_FIRED_BY_TRUNCATE(data->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("xcapture() must be called by a trigger AFTER ... FOR EACH ROW, or AFTER TRUNCATE")));
	if (data->tg_trigger->tgnargs > 1)
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("xcapture() takes the name of a stream and nothing else")));
	return data;
}

static const char *
operation(TriggerEvent event)
{
	return TRIGGER_FIRED_BY_INSERT(event) ? "INSERT" : TRIGGER_FIRED_BY_UPDATE(event) ? "UPDATE"
		: TRIGGER_FIRED_BY_DELETE(event) ? "DELETE" : "TRUNCATE";
}

static bool
has_own_trigger(Relation rel, const char *name)
{
	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
		if (strcmp(rel->trigdesc->triggers[i].tgname, name) == 0)
			return !rel->trigdesc->triggers[i].tgisclone;
	return false;
}

/* The table on which the trigger was created; partitions have copies under the same name. */
static Oid
trigger_table(Relation rel, const Trigger *trigger)
{
	Oid			table = RelationGetRelid(rel);
	bool		found = !trigger->tgisclone;

	while (!found && get_rel_relispartition(table))
	{
		table = get_partition_parent(table, true);
		rel = table_open(table, AccessShareLock);
		found = has_own_trigger(rel, trigger->tgname);
		table_close(rel, AccessShareLock);
	}
	return table;
}

static const char *
stream_name(Db *db, Relation rel, const Trigger *trigger)
{
	const char *own = RelationGetRelationName(rel);

	if (trigger->tgnargs > 0)
		return trigger->tgargs[0];
	/* 0.2.0 gave each partition its own stream.  Consumers of those must keep getting changes. */
	if (trigger->tgisclone && api_may_add(db, api_key(own, strlen(own)), rel->rd_rel->relowner))
		return own;
	return get_rel_name(trigger_table(rel, trigger));
}

/* The columns of the replica identity index, or else of the primary key. */
static Bitmapset *
key_columns(Relation rel)
{
	Bitmapset  *columns = RelationGetIndexAttrBitmap(rel, INDEX_ATTR_BITMAP_IDENTITY_KEY);
	Oid			constraint;

	if (columns == NULL && rel->rd_rel->relhasindex)
		columns = get_primary_key_attnos(RelationGetRelid(rel), true, &constraint);
	return columns;
}

/* What is looked up once for the trigger in a statement. */
typedef struct CaptureCall
{
	Oid			table;
	KeyArg		stream;
	const char *schema;			/* NULL if the table has a column tg_schema */
	Bitmapset  *key;
	int			natts;
	FmgrInfo	output[FLEXIBLE_ARRAY_MEMBER];
} CaptureCall;

static CaptureCall *
capture_call(FunctionCallInfo fcinfo, Db *db, const TriggerData *data)
{
	CaptureCall *call = fcinfo->flinfo->fn_extra;
	Relation	rel = data->tg_relation;
	TupleDesc	desc = RelationGetDescr(rel);
	MemoryContext context = fcinfo->flinfo->fn_mcxt;
	MemoryContext before;

	if (call != NULL && call->table == RelationGetRelid(rel) && call->natts == desc->natts)
		return call;
	before = MemoryContextSwitchTo(context);
	call = palloc0(offsetof(CaptureCall, output) + desc->natts * sizeof(FmgrInfo));
	call->table = RelationGetRelid(rel);
	call->stream = key_from_text(cstring_to_text(stream_name(db, rel, data->tg_trigger)));
	if (get_attnum(call->table, "tg_schema") == InvalidAttrNumber)
		call->schema = get_namespace_name(RelationGetNamespace(rel));
	call->key = key_columns(rel);
	call->natts = desc->natts;
	for (int i = 0; i < desc->natts; i++)
		if (!TupleDescAttr(desc, i)->attisdropped)
			fields_find_output(&call->output[i], TupleDescAttr(desc, i)->atttypid, context);
	MemoryContextSwitchTo(before);
	fcinfo->flinfo->fn_extra = call;
	return call;
}

static bool
key_changed(const CaptureCall *call, const TriggerData *data)
{
	TupleDesc	desc = RelationGetDescr(data->tg_relation);

	for (int i = bms_next_member(call->key, -1); i >= 0; i = bms_next_member(call->key, i))
	{
		Form_pg_attribute att = TupleDescAttr(desc, i + FirstLowInvalidHeapAttributeNumber - 1);
		bool		was_null;
		bool		is_null;
		Datum		before = heap_getattr(data->tg_trigtuple, att->attnum, desc, &was_null);
		Datum		after = heap_getattr(data->tg_newtuple, att->attnum, desc, &is_null);

		if (was_null || is_null || !datum_image_eq(before, after, att->attbyval, att->attlen))
			return true;
	}
	return false;
}

static void
add_old_key(FieldsBuilder *b, CaptureCall *call, const TriggerData *data)
{
	TupleDesc	desc = RelationGetDescr(data->tg_relation);

	for (int i = bms_next_member(call->key, -1); i >= 0; i = bms_next_member(call->key, i))
	{
		Form_pg_attribute att = TupleDescAttr(desc, i + FirstLowInvalidHeapAttributeNumber - 1);
		const char *name = psprintf("tg_old_%s", NameStr(att->attname));
		bool		isnull;
		Datum		value = heap_getattr(data->tg_trigtuple, att->attnum, desc, &isnull);

		fields_add(b, name, strlen(name));
		fields_add_value(b, value, isnull, &call->output[att->attnum - 1]);
	}
}

static void
add_row(FieldsBuilder *b, CaptureCall *call, Relation rel, HeapTuple row)
{
	TupleDesc	desc = RelationGetDescr(rel);

	for (int i = 0; i < desc->natts; i++)
	{
		bool		isnull;
		Datum		value = heap_getattr(row, i + 1, desc, &isnull);
		const char *name = NameStr(TupleDescAttr(desc, i)->attname);

		if (isnull || TupleDescAttr(desc, i)->attisdropped)
			continue;
		fields_add(b, name, strlen(name));
		fields_add_value(b, value, false, &call->output[i]);
	}
}

static void
add_pair(FieldsBuilder *b, const char *name, const char *value)
{
	fields_add(b, name, strlen(name));
	fields_add(b, value, strlen(value));
}

PG_FUNCTION_INFO_V1(stream_xcapture);
Datum
stream_xcapture(PG_FUNCTION_ARGS)
{
	TriggerData *data = check_trigger(fcinfo);
	Relation	rel = data->tg_relation;
	Db		   *db = api_use("xcapture()", true);
	AddOptions	options = {.db = db, .role = rel->rd_rel->relowner};
	CaptureCall *call = capture_call(fcinfo, db, data);
	FieldsBuilder b;
	StreamId	id;

	fields_begin(&b);
	if (TRIGGER_FIRED_FOR_ROW(data->tg_event))
		add_row(&b, call, rel, TRIGGER_FIRED_BY_UPDATE(data->tg_event) ? data->tg_newtuple : data->tg_trigtuple);
	add_pair(&b, "tg_op", operation(data->tg_event));
	add_pair(&b, "tg_table", RelationGetRelationName(rel));
	if (call->schema != NULL)
		add_pair(&b, "tg_schema", call->schema);
	if (TRIGGER_FIRED_BY_UPDATE(data->tg_event) && key_changed(call, data))
		add_old_key(&b, call, data);
	(void) api_add(call->stream, fields_end(&b), &options, &id);
	return PointerGetDatum(NULL);
}
