/*
 * pack_row.c
 *	  pack_row and unpack_row: any row type, converted as by a foreign table with its columns.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/typcache.h"

#include "table/table.h"

/* What a call site keeps about its row type. */
typedef struct RowCall
{
	MemoryContext context;		/* holds all of it */
	uint64		version;		/* changes with ALTER TYPE, which a PL/pgSQL expression outlives */
	TableDef	def;
	FmgrInfo   *output;
	RowMaker   *reader;
	TupleTableSlot *slot;
} RowCall;

static RowCall *
row_call(FmgrInfo *flinfo, Oid type, int32 typmod)
{
	uint64		version = assign_record_type_identifier(type, typmod);
	RowCall    *call = flinfo->fn_extra;
	MemoryContext before;
	TupleDesc	desc;

	if (call != NULL && call->version == version)
		return call;
	flinfo->fn_extra = NULL;
	if (call != NULL)
		MemoryContextDelete(call->context);
	before = MemoryContextSwitchTo(AllocSetContextCreate(flinfo->fn_mcxt, "stream row type",
														 ALLOCSET_SMALL_SIZES));
	desc = lookup_rowtype_tupdesc_copy(type, typmod);
	call = palloc0(sizeof(RowCall));
	call->context = CurrentMemoryContext;
	call->version = version;
	call->def.open = true;
	call->def.ncolumns = desc->natts;
	call->def.columns = palloc0(desc->natts * sizeof(Column));
	for (int i = 0; i < desc->natts; i++)
	{
		const FormData_pg_attribute *att = TupleDescAttr(desc, i);
		Column	   *c = &call->def.columns[i];

		c->kind = att->attisdropped ? COLUMN_NONE : COLUMN_FIELD;
		c->name = NameStr(att->attname);
		c->len = strlen(c->name);
		c->type = att->atttypid;
		c->typmod = att->atttypmod;
	}
	call->output = row_outputs(&call->def);
	call->reader = row_maker_all(&call->def);
	call->slot = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	MemoryContextSwitchTo(before);
	flinfo->fn_extra = call;
	return call;
}

PG_FUNCTION_INFO_V1(stream_pack_row);
Datum
stream_pack_row(PG_FUNCTION_ARGS)
{
	HeapTupleHeader row = PG_GETARG_HEAPTUPLEHEADER(0);
	RowCall    *call = row_call(fcinfo->flinfo, HeapTupleHeaderGetTypeId(row),
								HeapTupleHeaderGetTypMod(row));

	ExecStoreHeapTupleDatum(PointerGetDatum(row), call->slot);
	PG_RETURN_POINTER(row_fields(&call->def, call->output, call->slot));
}

/* unpack_row(base, fields): a column without a field has the value it has in base. */
PG_FUNCTION_INFO_V1(stream_unpack_row);
Datum
stream_unpack_row(PG_FUNCTION_ARGS)
{
	Oid			type = get_fn_expr_argtype(fcinfo->flinfo, 0);
	HeapTupleHeader base;
	RowCall    *call;
	TupleTableSlot *slot;

	if (get_typtype(type) != TYPTYPE_COMPOSITE)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("the first argument of unpack_row() must have a named row type"),
				 errhint("Write unpack_row(NULL::table_name, fields).")));
	if (PG_ARGISNULL(1))
		PG_RETURN_NULL();
	base = PG_ARGISNULL(0) ? NULL : PG_GETARG_HEAPTUPLEHEADER(0);
	call = row_call(fcinfo->flinfo, type, -1);
	slot = ExecClearTuple(call->slot);
	row_from_fields(call->reader, STREAMID_MIN, PG_GETARG_STREAMFIELDS(1), slot);
	for (int i = 0; base != NULL && i < call->def.ncolumns; i++)
		if (slot->tts_isnull[i])
			slot->tts_values[i] = GetAttributeByNum(base, (AttrNumber) (i + 1),
													&slot->tts_isnull[i]);
	return ExecFetchSlotHeapTupleDatum(slot);
}
