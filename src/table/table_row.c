/*
 * table_row.c
 *	  From an entry to a row of a foreign table.
 *
 * Values go from the node into the column's type.  Where that is a common type, no
 * fields and no text are made in between.  Most entries of a node share their names.
 * Then it is found out once where the value of each column stands:
 *
 *		names of the entries	mag  place  depth		columns		depth  mag  room
 *															place	  2     0    -1
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/tuptable.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/numeric.h"

#include "engine/json_scan.h"
#include "table/table.h"
#include "types/idtext.h"
#include "types/packed.h"

struct RowMaker
{
	const TableDef *def;
	MemoryContext context;

	/* columns that are wanted */
	int			id;				/* -1: none */
	int			time;
	int			fields;

	/* fields that are looked for: those of wanted columns, then others for row_is */
	int			nlooked;
	int			nstages;
	int		   *stage;			/* [nstages + 1] where each begins in looked, then the rest */
	int			nwanted;
	int		   *looked;			/* [nlooked] columns */
	const uint8 **found;		/* [nlooked] values in the entry at hand; NULL: it has none */
	int		   *equal;			/* index in looked */
	ColumnInput *in;			/* [nlooked] of those wanted */

	/* the shared names met last */
	uint8	   *names;
	size_t		names_bytes;
	size_t		names_cap;
	int		   *place;			/* [nlooked] of the value; -1: none */
	int			nplaces;		/* places up to the last one needed */
	const uint8 **values;		/* [nplaces] */
	int			values_cap;

	/* the row made last */
	const NodeEntry *source;
	StreamId	entry;
	FieldsBuf	buf;
	int			reading;		/* column */
};

static int
look_for(RowMaker *m, int column)
{
	for (int i = 0; i < m->nlooked; i++)
		if (m->looked[i] == column)
			return i;
	m->looked[m->nlooked] = column;
	return m->nlooked++;
}

/* Take up columns that are wanted. */
static void
want(RowMaker *m, const List *columns)
{
	ListCell   *lc;

	foreach(lc, columns)
	{
		int			i = lfirst_int(lc);

		switch (m->def->columns[i].kind)
		{
			case COLUMN_NONE:
				break;
			case COLUMN_ID:
				m->id = i;
				break;
			case COLUMN_TIME:
				m->time = i;
				break;
			case COLUMN_FIELDS:
				m->fields = i;
				break;
			case COLUMN_FIELD:
				column_input_init(&m->in[look_for(m, i)], &m->def->columns[i]);
				break;
		}
	}
}

RowMaker *
row_maker(const TableDef *def, const List *wanted, const List *stages, const List *equal)
{
	RowMaker   *m = palloc0(sizeof(RowMaker));
	int			n = Max(1, def->ncolumns);
	ListCell   *lc;

	m->def = def;
	m->context = CurrentMemoryContext;
	m->id = m->time = m->fields = -1;
	m->looked = palloc(n * sizeof(int));
	m->found = palloc0(n * sizeof(uint8 *));
	m->place = palloc(n * sizeof(int));
	m->in = palloc0(n * sizeof(ColumnInput));
	m->equal = palloc(Max(1, list_length(equal)) * sizeof(int));
	m->stage = palloc0((list_length(stages) + 1) * sizeof(int));
	foreach(lc, stages)
	{
		want(m, lfirst(lc));
		m->stage[++m->nstages] = m->nlooked;
	}
	want(m, wanted);
	m->nwanted = m->nlooked;
	foreach(lc, equal)
		m->equal[foreach_current_index(lc)] = look_for(m, lfirst_int(lc));
	return m;
}

RowMaker *
row_maker_all(const TableDef *def)
{
	List	   *all = NIL;

	for (int i = 0; i < def->ncolumns; i++)
		all = lappend_int(all, i);
	return row_maker(def, all, NIL, NIL);
}

/* --- values --- */

#define DECIMAL_DIGITS	15		/* so many fit exactly into a double */

/* "-12.5" as -125 tenths: most decimals are short. */
static bool
short_decimal(const LpValue *v, int64 *num, int *scale)
{
	const char *end = v->str + v->len;
	const char *s = v->str;
	bool		minus = v->len > 0 && *s == '-';
	int			digits = 0;
	bool		point = false;

	*num = 0;
	*scale = 0;
	for (s += minus; s < end; s++)
	{
		if (*s == '.' && !point && digits > 0)
			point = true;
		else if (*s >= '0' && *s <= '9' && ++digits <= DECIMAL_DIGITS)
		{
			*num = *num * 10 + (*s - '0');
			*scale += point;
		}
		else
			return false;
	}
	if (minus)
		*num = -*num;
	/* -0.0 is a double of its own */
	return digits > 0 && !(minus && *num == 0);
}

/* When an input function fails. */
static void
tell_entry(void *arg)
{
	const RowMaker *m = arg;
	char		id[IDTEXT_OUT_MAX];

	if (m->def->key.name == NULL)
	{
		errcontext("field \"%s\"", m->def->columns[m->reading].name);
		return;
	}
	idtext_print(m->entry, id);
	errcontext("field \"%s\" of entry %s of stream \"%.*s\"", m->def->columns[m->reading].name, id,
			   (int) m->def->key.len, m->def->key.name);
}

/* A user who sees only some rows must not learn the values of others from any part of an error. */
static Datum
read_redacted(RowMaker *m, int k, const uint8 *elem)
{
	volatile Datum result = 0;

	PG_TRY();
	{
		result = column_input(&m->in[k], m->source, elem);
	}
	PG_CATCH();
	{
		int			code = geterrcode();

		if (ERRCODE_TO_CATEGORY(code) == ERRCODE_OPERATOR_INTERVENTION)
			PG_RE_THROW();
		MemoryContextSwitchTo(m->context);
		FlushErrorState();
		ereport(ERROR, (errcode(code), errmsg("a value does not fit the type of its column")));
	}
	PG_END_TRY();
	return result;
}

static Datum
read_text(RowMaker *m, int k, const uint8 *elem)
{
	ErrorContextCallback context = {error_context_stack, tell_entry, m};
	Datum		result;

	if (!m->def->open)
		return read_redacted(m, k, elem);
	m->reading = m->looked[k];
	error_context_stack = &context;
	result = column_input(&m->in[k], m->source, elem);
	error_context_stack = context.previous;
	return result;
}

static Datum
column_value(RowMaker *m, int k, const uint8 *elem)
{
	static const double power[DECIMAL_DIGITS + 1] = {
		1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15
	};
	const Column *c = &m->def->columns[m->looked[k]];
	Packing		packing;
	LpValue		v;
	int64		num;
	int			scale;

	switch (c->type)
	{
		case INT8OID:
			if (lp_is_int(elem, &num))
				return Int64GetDatum(num);
			break;
		case INT4OID:
			if (lp_is_int(elem, &num) && num == (int32) num)
				return Int32GetDatum((int32) num);
			break;
		case FLOAT8OID:
			lp_get(elem, &v);
			/* both are exact, so the quotient is the nearest double */
			if (short_decimal(&v, &num, &scale))
				return Float8GetDatum((double) num / power[scale]);
			break;
		case NUMERICOID:
			lp_get(elem, &v);
			if (c->typmod < 0 && v.is_int)
				return NumericGetDatum(int64_to_numeric(v.num));
			if (c->typmod < 0 && short_decimal(&v, &num, &scale) &&
				(!c->guessed || json_is_number(v.str, v.len)))
				return NumericGetDatum(int64_div_fast_to_numeric(num, scale));
			break;
		case TEXTOID:
			return PointerGetDatum(streamfields_show(elem, false));
		case BYTEAOID:
			if (c->hex || (packing_read(m->source, &packing) && packing.object))
				break;
			lp_get(elem, &v);
			return PointerGetDatum(cstring_to_text_with_len(v.str, (int) v.len));
		default:
			break;
	}
	return read_text(m, k, elem);
}

/* --- finding them --- */

static bool
is_named(const RowMaker *m, int k, const uint8 *name)
{
	const Column *c = &m->def->columns[m->looked[k]];

	return lp_equal(name, c->name, c->len);
}

/* Where the values lie in entries with these names; of equal names the last counts. */
static void
find_places(RowMaker *m, const NodeEntry *e)
{
	const uint8 *name = e->names;

	if (e->names_bytes > m->names_cap)
	{
		m->names_cap = e->names_bytes * 2;
		m->names = MemoryContextAlloc(m->context, m->names_cap);
	}
	memcpy(m->names, e->names, e->names_bytes);
	m->names_bytes = e->names_bytes;
	m->nplaces = 0;
	for (int k = 0; k < m->nlooked; k++)
		m->place[k] = -1;
	for (int i = 0; i < (int) e->nfields; i++, name = lp_next(name))
		for (int k = 0; k < m->nlooked; k++)
			if (is_named(m, k, name))
			{
				m->place[k] = i;
				m->nplaces = i + 1;
			}
	if (m->nplaces > m->values_cap)
	{
		m->values_cap = m->nplaces;
		m->values = MemoryContextAlloc(m->context, m->values_cap * sizeof(uint8 *));
	}
}

void
row_look(RowMaker *m, const NodeEntry *e)
{
	const uint8 *p = e->values;

	if (m->nlooked == 0)
		return;
	if (e->same_fields)
	{
		if (m->names_bytes != e->names_bytes || memcmp(m->names, e->names, e->names_bytes) != 0)
			find_places(m, e);
		for (int i = 0; i < m->nplaces; i++, p = lp_next(p))
			m->values[i] = p;
		for (int k = 0; k < m->nlooked; k++)
			m->found[k] = m->place[k] >= 0 ? m->values[m->place[k]] : NULL;
		return;
	}
	memset(m->found, 0, m->nlooked * sizeof(uint8 *));
	p = e->names;
	for (uint32 i = 0; i < e->nfields; i++)
	{
		const uint8 *value = lp_next(p);

		for (int k = 0; k < m->nlooked; k++)
			if (is_named(m, k, p))
				m->found[k] = value;
		p = lp_next(value);
	}
}

bool
row_is(const RowMaker *m, const RowText *values, int n)
{
	for (int i = 0; i < n; i++)
	{
		const uint8 *value = m->found[m->equal[i]];

		if (value == NULL || !streamfields_is_shown(value, values[i].str, values[i].len))
			return false;
	}
	return true;
}

/* Fields from one index in looked to another. */
static void
make_fields(RowMaker *m, int from, int to, TupleTableSlot *slot)
{
	for (int k = from; k < to; k++)
		if (m->found[k] != NULL)
		{
			slot->tts_values[m->looked[k]] = column_value(m, k, m->found[k]);
			slot->tts_isnull[m->looked[k]] = false;
		}
		else if (m->in[k].base != m->in[k].column->type)
			(void) read_text(m, k, NULL);
}

void
row_put(RowMaker *m, const NodeEntry *e, TupleTableSlot *slot)
{
	memset(slot->tts_isnull, true, m->def->ncolumns * sizeof(bool));
	m->source = e;
	m->entry = e->id;
	if (m->id >= 0)
	{
		slot->tts_values[m->id] = PointerGetDatum(&m->entry);
		slot->tts_isnull[m->id] = false;
	}
	if (m->time >= 0)
	{
		slot->tts_values[m->time] = TimestampTzGetDatum(timestamptz_from_ms(e->id.ms));
		slot->tts_isnull[m->time] = false;
	}
	if (m->fields >= 0)
	{
		MemoryContext before = MemoryContextSwitchTo(m->context);

		slot->tts_values[m->fields] = fields_buf_put(&m->buf, e);
		slot->tts_isnull[m->fields] = false;
		MemoryContextSwitchTo(before);
	}
	if (m->nstages == 0)
		row_complete(m, slot);
	ExecStoreVirtualTuple(slot);
}

void
row_stage(RowMaker *m, int stage, TupleTableSlot *slot)
{
	make_fields(m, m->stage[stage], m->stage[stage + 1], slot);
}

void
row_complete(RowMaker *m, TupleTableSlot *slot)
{
	make_fields(m, m->stage[m->nstages], m->nwanted, slot);
}

void
row_from_fields(RowMaker *m, StreamId id, const StreamFields *f, TupleTableSlot *slot)
{
	NodeEntry	e = fields_as_entry(f);

	e.id = id;
	row_look(m, &e);
	row_put(m, &e, slot);
}
