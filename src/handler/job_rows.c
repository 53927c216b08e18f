/*
 * job_rows.c
 *	  The jobs of a batch as values of the type stream.job.
 *
 * The rows lie in one buffer, laid out as the elements of an array, so that an entry is copied only
 * once on its way to the handler.  The header and the tail of each come from a model that the
 * server has formed:
 *
 *	header | id | fields | padding | tail: attempt, stream, grp | padding
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/typcache.h"

#include "handler/handler.h"

#define ARRAY_HEADER	ARR_OVERHEAD_NONULLS(1)
#define RESERVE_MAX		((uint64) 1024 * 1024)

StaticAssertDecl(ARRAY_HEADER <= SizeofHeapTupleHeader + sizeof(StreamId),
				 "a row must have room for an array's header");

/* The offset of the tail, in a row whose fields have this size with their length word. */
static Size
tail_offset(const JobRows *rows, Size fields)
{
	return rows->model->t_hoff + DOUBLEALIGN(sizeof(StreamId) + fields);
}

void
job_rows_begin(JobRows *rows, Oid type, const HandlerRow *handler, int most)
{
	TupleDesc	desc = lookup_rowtype_tupdesc_copy(type, -1);
	StreamId	id = STREAMID_MIN;
	Datum		values[] = {
		PointerGetDatum(&id), CStringGetTextDatum(""), Int64GetDatum(0),
		CStringGetTextDatum(handler->key), CStringGetTextDatum(handler->grp)
	};
	bool		nulls[lengthof(values)] = {false};
	HeapTuple	model;

	StrmAssert(desc->natts == lengthof(values));
	StrmAssert(TupleDescAttr(desc, 0)->attlen == sizeof(StreamId) &&
			   TupleDescAttr(desc, 1)->attlen == -1 && TupleDescAttr(desc, 2)->atttypid == INT8OID);
	model = heap_form_tuple(desc, values, nulls);
	rows->most = most;
	rows->model = model->t_data;
	rows->tail_size = model->t_len - tail_offset(rows, VARHDRSZ);
	initStringInfo(&rows->buffer);
	rows->buffer.len = ARRAY_HEADER;
}

int
job_rows_add(JobRows *rows, StreamId id, const NodeEntry *entry, int64 attempt)
{
	Size		header = rows->model->t_hoff;
	Size		fields = VARHDRSZ + node_fields_size(entry);
	Size		tail = tail_offset(rows, fields);
	Size		size = DOUBLEALIGN(tail + rows->tail_size);
	int			offset = rows->buffer.len;
	char	   *row;

	/* Doubling the buffer from its initial size would copy each row about once more. */
	if (offset + size >= rows->buffer.maxlen)
		enlargeStringInfo(&rows->buffer, (int) Min((uint64) size * rows->most, RESERVE_MAX));
	enlargeStringInfo(&rows->buffer, (int) Min(size, PG_INT32_MAX));
	row = rows->buffer.data + offset;
	rows->buffer.len += (int) size;

	/* Padding must be zero.  The data then overwrites the rest of these words. */
	memset(row + tail - ALIGNOF_DOUBLE, 0, ALIGNOF_DOUBLE);
	memset(row + size - ALIGNOF_DOUBLE, 0, ALIGNOF_DOUBLE);

	memcpy(row, rows->model, header);
	HeapTupleHeaderSetDatumLength((HeapTupleHeader) row, tail + rows->tail_size);
	memcpy(row + header, &id, sizeof(id));
	SET_VARSIZE(row + header + sizeof(id), fields);
	node_fields_write(entry, (uint8 *) row + header + sizeof(id) + VARHDRSZ);
	memcpy(row + tail, (const char *) rows->model + tail_offset(rows, VARHDRSZ), rows->tail_size);
	memcpy(row + tail, &attempt, sizeof(attempt));
	return offset;
}

Datum
job_rows_get(const JobRows *rows, int offset)
{
	return PointerGetDatum(rows->buffer.data + offset);
}

Datum
job_rows_array(JobRows *rows, int first, int last, int n)
{
	ArrayType  *array = (ArrayType *) (rows->buffer.data + first - ARRAY_HEADER);
	Size		end = last + DOUBLEALIGN(VARSIZE(rows->buffer.data + last));

	StrmAssert(first >= ARRAY_HEADER && first <= last && end <= rows->buffer.len);
	memset(array, 0, ARRAY_HEADER);
	SET_VARSIZE(array, ARRAY_HEADER + end - first);
	array->ndim = 1;
	array->elemtype = HeapTupleHeaderGetTypeId(rows->model);
	ARR_DIMS(array)[0] = n;
	ARR_LBOUND(array)[0] = 1;
	return PointerGetDatum(array);
}
