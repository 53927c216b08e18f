/*
 * chunk.c
 *	  The bytes of a chunk's ids and vectors, and building them from entries.
 *
 * The functions that read entries allocate in the current context, which their caller resets.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "common/hashfn.h"

#include "column/chunk.h"
#include "table/lend.h"

#define DICTIONARY_SLOTS(entries)	(2 * ((entries) + 1))

ChunkLimits
chunk_limits(void)
{
	if (strm_test_point_is("small-chunks"))
		return (ChunkLimits) {63, 2, 0, true};
	return (ChunkLimits) {CHUNK_ENTRIES, 1024, 10000, CHECKS_INDEXES};
}

/* The codes are padded, so that the offsets are aligned. */
static int
codes_bytes(uint32 entries)
{
	return (int) INTALIGN(entries * sizeof(uint16));
}

bool
chunk_load(ChunkCopy *copy, const ColumnKey *key, uint32 lacking)
{
	for (int i = 0; i < key->nfields; i++)
	{
		Vector	   *v = &copy->vectors[i];

		if ((lacking >> i & 1) != 0)
			continue;
		if (!column_cache_get(&copy->chunk, key->fields[i], &v->bytes))
			return false;
		v->ncodes = *(uint32 *) v->bytes.data;
		v->codes = (uint16 *) (v->bytes.data + sizeof(uint32));
		v->offsets = (uint32 *) ((char *) v->codes + codes_bytes(copy->chunk.entries));
		v->values = (uint8 *) (v->offsets + v->ncodes);
	}

	/* The ids come last, so that they are evicted last. */
	return column_cache_get(&copy->chunk, NULL, &copy->ids);
}

/* --- building --- */

/*
 * Values are first collected, and get their codes later in one go.  Reading entries would push the
 * hash table out of the processor's cache.
 */
typedef struct Dictionary
{
	uint32		ncodes;
	uint16	   *codes;			/* from position `coded` on, 1 if there is a value */
	uint32	   *offsets;
	StringInfoData values;		/* the distinct ones, and then those without a code */
	int			distinct_bytes;
	uint32		coded;
	uint16	   *slots;			/* a hash table of codes */
} Dictionary;

typedef struct Builder
{
	const ColumnKey *key;
	RowMaker   *finder;
	uint32		capacity;		/* in entries */
	Size		room;			/* the bytes that are left */
	Dictionary *fields[COLUMN_FIELDS_MAX];	/* NULL: that field is not built */
} Builder;

/* Its row_found gives the values of the key's fields. */
static RowMaker *
make_finder(const ColumnKey *key)
{
	TableDef   *def = palloc0(sizeof(TableDef));

	def->ncolumns = key->nfields;
	def->columns = palloc(key->nfields * sizeof(Column));
	for (int i = 0; i < key->nfields; i++)
		def->columns[i] = (Column) {COLUMN_FIELD, key->fields[i], strlen(key->fields[i]), TEXTOID};
	return row_maker_all(def);
}

static Builder
begin_building(const ColumnKey *key, uint32 wanted, uint32 capacity, const ColumnRoom *room)
{
	Builder		b = {key, make_finder(key), capacity, room->bytes - sizeof(ChunkIds)};

	for (int i = 0; i < key->nfields; i++)
	{
		if ((wanted >> i & 1) == 0)
			continue;
		b.fields[i] = palloc(sizeof(Dictionary));
		*b.fields[i] = (Dictionary) {
			1, palloc0(codes_bytes(capacity)), palloc0((capacity + 1) * sizeof(uint32)),
			.slots = palloc0(DICTIONARY_SLOTS(capacity) * sizeof(uint16))
		};
		initStringInfo(&b.fields[i]->values);
		b.room -= 3 * sizeof(uint32);
	}
	return b;
}

static bool
is_same(const uint8 *a, const uint8 *b)
{
	return a == NULL || b == NULL ? a == b
		: lp_elem_bytes(a) == lp_elem_bytes(b) && memcmp(a, b, lp_elem_bytes(a)) == 0;
}

static uint16
code_of(Builder *b, Dictionary *d, const uint8 *value, int bytes)
{
	uint32		nslots = DICTIONARY_SLOTS(b->capacity);
	uint32		i = (uint32) ((uint64) hash_bytes(value, bytes) * nslots >> 32);

	for (; d->slots[i] != 0; i = i + 1 < nslots ? i + 1 : 0)
		if (is_same((uint8 *) d->values.data + d->offsets[d->slots[i]], value))
		{
			b->room += sizeof(uint32) + bytes;
			return d->slots[i];
		}
	d->slots[i] = (uint16) d->ncodes;
	APPEND(d->offsets, d->ncodes, b->capacity + 1) = (uint32) d->distinct_bytes;
	memmove(d->values.data + d->distinct_bytes, value, bytes);
	d->distinct_bytes += bytes;
	return d->slots[i];
}

/* Gives codes to the values before this position, and takes back the room of repeated ones. */
static void
assign_codes(Builder *b, uint32 end)
{
	for (int i = 0; i < b->key->nfields; i++)
	{
		Dictionary *d = b->fields[i];

		if (d == NULL)
			continue;
		for (int at = d->distinct_bytes; d->coded < end; d->coded++)
			if (d->codes[d->coded] != 0)
			{
				const uint8 *value = (uint8 *) d->values.data + at;
				int			bytes = (int) lp_elem_bytes(value);

				d->codes[d->coded] = code_of(b, d, value, bytes);
				at += bytes;
			}
		d->values.len = d->distinct_bytes;
	}
}

/* Returns false, and adds nothing, if the entry might not fit. */
static bool
add_entry(Builder *b, uint32 position, const NodeEntry *e)
{
	const uint8 *const *values = row_found(b->finder);
	Size		most = sizeof(uint64) + b->key->nfields * sizeof(uint16);

	row_look(b->finder, e);
	for (int i = 0; i < b->key->nfields; i++)
		if (b->fields[i] != NULL && values[i] != NULL)
			most += sizeof(uint32) + lp_elem_bytes(values[i]);
	if (most > b->room)
		assign_codes(b, position);
	if (position == b->capacity || most > b->room)
		return false;
	b->room -= most;
	for (int i = 0; i < b->key->nfields; i++)
		if (b->fields[i] != NULL && values[i] != NULL)
		{
			b->fields[i]->codes[position] = 1;
			appendBinaryStringInfo(&b->fields[i]->values, (const char *) values[i],
								   (int) lp_elem_bytes(values[i]));
		}
	return true;
}

static bool
store(Builder *b, const ColumnChunk *chunk, const StringInfoData *ids, const ColumnRoom *room)
{
	StringInfo	items[COLUMN_FIELDS_MAX] = {0};

	assign_codes(b, chunk->entries);
	for (int i = 0; i < b->key->nfields; i++)
	{
		const Dictionary *d = b->fields[i];

		if (d == NULL)
			continue;
		items[i] = makeStringInfo();
		appendBinaryStringInfo(items[i], (const char *) &d->ncodes, sizeof(uint32));
		appendBinaryStringInfo(items[i], (char *) d->codes, codes_bytes(chunk->entries));
		appendBinaryStringInfo(items[i], (char *) d->offsets, (int) (d->ncodes * sizeof(uint32)));
		appendBinaryStringInfo(items[i], d->values.data, d->values.len);
	}
	return column_cache_put(b->key, chunk, room, ids, items);
}

bool
chunk_build(ChunkSource *source, IdRange range, const ColumnRoom *room)
{
	ChunkLimits limits = chunk_limits();
	Builder		b = begin_building(&source->key, PG_UINT32_MAX, limits.most, room);
	Reader	   *reader = final_reader(source->scan, &source->final, range);
	ChunkIds   *ids = palloc(sizeof(ChunkIds) + limits.most * sizeof(uint64));
	StringInfoData bytes = {(char *) ids};
	ColumnChunk chunk = {range};
	NodeEntry	e;

	while (!chunk.full && reader_next(reader, &e))
	{
		uint64		ms;
		uint64		seq;

		if (chunk.entries == 0)
			ids->first = e.id;
		ms = e.id.ms - ids->first.ms;
		seq = ms == 0 ? e.id.seq - ids->first.seq : e.id.seq;
		chunk.full = ms >> (64 - DELTA_SEQ_BITS) != 0 || seq >> DELTA_SEQ_BITS != 0 ||
			!add_entry(&b, chunk.entries, &e);
		if (!chunk.full)
			APPEND(ids->delta, chunk.entries, limits.most) = ms << DELTA_SEQ_BITS | seq;
	}
	if (chunk.full)
	{
		if (chunk.entries < limits.fewest)
			return false;
		chunk.ids.hi = e.id;
		(void) sid_prev(&chunk.ids.hi);
	}
	bytes.len = (int) (sizeof(ChunkIds) + chunk.entries * sizeof(uint64));
	return chunk.entries == 0 || store(&b, &chunk, &bytes, room);
}

/* The entries that are gone keep the code 0.  No scan will use their positions. */
bool
chunk_complete(ChunkSource *source, const ChunkCopy *copy, uint32 lacking, const ColumnRoom *room)
{
	const ColumnChunk *chunk = &copy->chunk;
	Builder		b = begin_building(&source->key, lacking, chunk->entries, room);
	Reader	   *reader = final_reader(source->scan, &source->final, chunk->ids);
	int			position = 0;
	NodeEntry	e;

	for (; reader_next(reader, &e); position++)
	{
		while (position < (int) chunk->entries && sid_cmp(chunk_id(copy, position), e.id) < 0)
			position++;

		/* Only after the last id was lowered can there be a new entry. */
		if (position == (int) chunk->entries || sid_cmp(chunk_id(copy, position), e.id) != 0)
			return false;
		if (!add_entry(&b, position, &e))
			return chunk_build(source, chunk->ids, room);
	}
	return store(&b, chunk, NULL, room);
}

/* --- checking --- */

/* Entries may be removed meanwhile, so none may be missing only if the count stays the same. */
void
chunk_check(ChunkSource *source, const ChunkCopy *copy, const FinalCount *counted, int begin,
			int end)
{
	IdRange		ids = counted->batch.ids;
	RowMaker   *finder = make_finder(&source->key);
	Reader	   *reader = final_reader(source->scan, &source->final, ids);
	int			position = begin;
	int			found = 0;
	bool		agrees = true;
	FinalCount	count;
	NodeEntry	e;

	for (; agrees && reader_next(reader, &e); position++, found++)
	{
		while (position < end && sid_cmp(chunk_id(copy, position), e.id) < 0)
			position++;
		agrees = position < end && sid_cmp(chunk_id(copy, position), e.id) == 0;
		row_look(finder, &e);
		for (int i = 0; agrees && i < source->key.nfields; i++)
			agrees = is_same(row_found(finder)[i],
							 vector_value(&copy->vectors[i], copy->vectors[i].codes[position]));
	}
	if (final_count(source->scan, &source->final, ids, &count))
		StrmAssert(agrees && (found == end - begin || count.entries < counted->entries));
}
