/*
 * name_index.c
 *	  A backend-local index by name.
 */
#include "postgres.h"

#include "common/hashfn.h"

#include "xact/name_index.h"

typedef struct IndexKey
{
	const char *name;
	uint32		len;
} IndexKey;

typedef struct IndexEntry
{
	IndexKey	key;
	Datum		value;
} IndexEntry;

static uint32
key_hash(const void *key, Size size)
{
	const IndexKey *k = key;

	return hash_bytes((const unsigned char *) k->name, (int) k->len);
}

static int
keys_differ(const void *a, const void *b, Size size)
{
	const IndexKey *x = a;
	const IndexKey *y = b;

	return x->len != y->len || memcmp(x->name, y->name, x->len) != 0;
}

HTAB *
name_index_create(MemoryContext context)
{
	HASHCTL		ctl = {
		.keysize = sizeof(IndexKey), .entrysize = sizeof(IndexEntry),
		.hash = key_hash, .match = keys_differ, .hcxt = context
	};

	return hash_create("stream name index", 64, &ctl,
					   HASH_ELEM | HASH_FUNCTION | HASH_COMPARE | HASH_CONTEXT);
}

void
name_index_put(HTAB *index, const char *name, uint32 len, Datum value)
{
	IndexKey	key = {name, len};
	IndexEntry *entry = hash_search(index, &key, HASH_ENTER, NULL);

	entry->value = value;
}

void
name_index_remove(HTAB *index, const char *name, uint32 len)
{
	IndexKey	key = {name, len};

	(void) hash_search(index, &key, HASH_REMOVE, NULL);
}

Datum
name_index_get(HTAB *index, const char *name, uint32 len, Datum missing)
{
	IndexKey	key = {name, len};
	const IndexEntry *entry = hash_search(index, &key, HASH_FIND, NULL);

	return entry != NULL ? entry->value : missing;
}
