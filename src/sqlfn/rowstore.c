/*
 * rowstore.c
 *	  Rows that a function gives, kept until the query asks for them.
 */
#include "postgres.h"

#include "executor/tuptable.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/memutils.h"

#include "compat.h"
#include "invariant.h"
#include "sqlfn/rowstore.h"

#define SFRM_KEPT		0x10000 /* in ReturnSetInfo.allowedModes: it is that of a RowStore */
#define BLOCK			8192

void
rowstore_begin(FunctionCallInfo fcinfo)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	if (rsinfo == NULL || !IsA(rsinfo, ReturnSetInfo) || (rsinfo->allowedModes & SFRM_KEPT) == 0)
		InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
}

void
rowstore_open(RowStore *s, MemoryContext context, TupleDesc desc, TupleTableSlot *slot)
{
	*s = (RowStore) {
		.rsinfo = {.type = T_ReturnSetInfo, .allowedModes = SFRM_Materialize | SFRM_KEPT, .expectedDesc = desc, .setDesc = desc},
		.context = context,
		.slot = slot
	};
}

/* All rows go to the tuple store, which can move in both directions. */
void
rowstore_scroll(RowStore *s)
{
	MemoryContext before = MemoryContextSwitchTo(s->context);

	StrmAssert(s->n == 0 && s->more == NULL);
	s->more = tuplestore_begin_heap(true, false, work_mem);
	MemoryContextSwitchTo(before);
}

/* Where so many bytes go. */
static inline char *
room_for(RowStore *s, Size bytes)
{
	char	   *p;

	bytes = MAXALIGN(bytes);
	s->bytes += bytes;
	if (bytes > BLOCK / 4)
		return MemoryContextAllocHuge(s->context, bytes);
	if (bytes > s->left)
	{
		s->block = MemoryContextAlloc(s->context, BLOCK);
		s->left = BLOCK;
	}
	p = s->block;
	s->block += bytes;
	s->left -= bytes;
	return p;
}

static Datum
keep_value(RowStore *s, Form_pg_attribute att, Datum value)
{
	Size		size;

	if (att->attbyval)
		return value;
	if (att->attlen > 0)
		size = att->attlen;
	else if (att->attlen == -1)
		size = VARSIZE_ANY(DatumGetPointer(value));
	else
		size = datumGetSize(value, false, att->attlen);
	return PointerGetDatum(memcpy(room_for(s, size), DatumGetPointer(value), size));
}

static pg_noinline void
grow(RowStore *s)
{
	int			natts = s->rsinfo.setDesc->natts;
	Size		cap = s->cap == 0 ? 16 : 2 * (Size) s->cap;
	Datum	   *v = MemoryContextAllocHuge(s->context, cap * natts * sizeof(Datum));
	bool	   *b = MemoryContextAllocHuge(s->context, cap * natts * sizeof(bool));

	if (s->n > 0)
	{
		memcpy(v, s->values, (Size) s->n * natts * sizeof(Datum));
		memcpy(b, s->nulls, (Size) s->n * natts * sizeof(bool));
	}
	s->values = v;
	s->nulls = b;
	s->cap = (int) cap;
}

static inline RowPlace
add_row(RowStore *s)
{
	int			natts = s->rsinfo.setDesc->natts;
	Size		at = (Size) s->n * natts;

	if (s->n == s->cap)
		grow(s);
	s->bytes += natts * (sizeof(Datum) + sizeof(bool));
	s->n++;
	return (RowPlace) {s->values + at, s->nulls + at};
}

static void
keep_row(RowStore *s, const Datum *values, const bool *nulls)
{
	TupleDesc	desc = s->rsinfo.setDesc;
	RowPlace	row = add_row(s);

	for (int i = 0; i < desc->natts; i++)
	{
		row.nulls[i] = nulls[i];
		row.values[i] = nulls[i] ? (Datum) 0 : keep_value(s, TupleDescAttr(desc, i), values[i]);
	}
}

static inline bool
keeps_in_memory(const RowStore *s)
{
	return s->more == NULL && s->bytes < (Size) work_mem * 1024;
}

void *
rowstore_place(ReturnSetInfo *rsinfo, Size bytes, RowPlace *row)
{
	RowStore   *s = (RowStore *) rsinfo;

	if ((rsinfo->allowedModes & SFRM_KEPT) == 0 || !keeps_in_memory(s))
		return NULL;
	*row = add_row(s);
	return room_for(s, bytes);
}

void
rowstore_put(ReturnSetInfo *rsinfo, const Datum *values, const bool *nulls)
{
	RowStore   *s = (RowStore *) rsinfo;

	if ((rsinfo->allowedModes & SFRM_KEPT) == 0)
	{
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, unconstify(Datum *, values), unconstify(bool *, nulls));
		return;
	}
	if (keeps_in_memory(s))
	{
		keep_row(s, values, nulls);
		return;
	}
	if (s->more == NULL)
	{
		MemoryContext before = MemoryContextSwitchTo(s->context);

		s->more = tuplestore_begin_heap(false, false, work_mem);
		MemoryContextSwitchTo(before);
	}
	tuplestore_putvalues(s->more, rsinfo->setDesc, unconstify(Datum *, values), unconstify(bool *, nulls));
}

void
rowstore_count(ReturnSetInfo *rsinfo, int *furthest)
{
	if ((rsinfo->allowedModes & SFRM_KEPT) != 0)
		((RowStore *) rsinfo)->furthest = furthest;
}

/* After a step back from the end the position is one too low, but all rows have been read. */
static void
note_row(RowStore *s, bool forward)
{
	s->position += forward ? 1 : -1;
	if (s->furthest != NULL)
		*s->furthest = Max(*s->furthest, s->position);
}

bool
rowstore_next(RowStore *s, bool forward, Datum *values, bool *nulls)
{
	int			natts = s->rsinfo.setDesc->natts;
	Size		at = (Size) s->next * natts;

	if (s->next < s->n)
	{
		memcpy(values, s->values + at, natts * sizeof(Datum));
		memcpy(nulls, s->nulls + at, natts * sizeof(bool));
		s->next++;
		note_row(s, true);
		return true;
	}
	if (s->more == NULL || !tuplestore_gettupleslot(s->more, forward, false, s->slot))
	{
		if (!forward)
			s->position = 0;
		return false;
	}
	note_row(s, forward);
	slot_getallattrs(s->slot);
	memcpy(values, s->slot->tts_values, natts * sizeof(Datum));
	memcpy(nulls, s->slot->tts_isnull, natts * sizeof(bool));
	return true;
}

void
rowstore_again(RowStore *s)
{
	s->next = s->position = 0;
	if (s->more != NULL)
		tuplestore_rescan(s->more);
}

void
rowstore_close(RowStore *s)
{
	if (s->more != NULL)
		tuplestore_end(s->more);
	s->more = NULL;
}
