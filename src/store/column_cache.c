/*
 * column_cache.c
 *	  Chunks of entries in shared memory, field by field.
 *
 *		ColumnCache | slots | links | blocks
 *
 * A slot describes one chunk.  Each of its items is a chain of blocks, and so is the free space.
 *
 * Nothing is evicted that was used in the last minute.  So if dashboards need more than there is
 * room for, a part of them stays cached.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/timestamp.h"

#include "store/column_cache.h"

#define BLOCK_BYTES		8192
#define BLOCKS_PER_MB	(1024 * 1024 / BLOCK_BYTES)
#define SLOTS_PER_MB	8
#define SLOT_ITEMS		32
#define CHUNK_BYTES		(4 * 1024 * 1024)
#define NO_BLOCK		PG_UINT32_MAX

typedef struct Item
{
	pg_atomic_uint64 used_at;	/* also written under the shared lock */
	uint32		bytes;			/* 0: there is no item */
	uint32		first;			/* block */
	IdRange		ids;			/* of the chunk's, those for which it is valid */
	char		field[NAMEDATALEN];
} Item;

typedef struct Slot
{
	ColumnChunk chunk;			/* serial 0: the slot is free */
	Oid			database;
	int64		stream;
	uint32		lowered;
	int			nitems;
	Item		items[SLOT_ITEMS];	/* the first has the ids */
} Slot;

typedef struct ColumnCache
{
	uint64		serials;
	uint64		erasures;
	int			nslots;			/* those beyond have never been used */
	uint32		nblocks;		/* likewise */
	uint32		taken;			/* blocks in items */
	uint32		free;			/* the chain of the others below nblocks */
	Slot		slots[FLEXIBLE_ARRAY_MEMBER];
} ColumnCache;

int			column_cache_mb = 64;

static ColumnCache *cache;
static LWLock *cache_lock;
static uint32 *links;
static char *blocks;

#define SLOTS			((Size) column_cache_mb * SLOTS_PER_MB)
#define BLOCKS			((Size) column_cache_mb * BLOCKS_PER_MB)
#define BLOCK(n)		(blocks + (Size) (n) * BLOCK_BYTES)
#define BLOCKS_FOR(n)	(((n) + BLOCK_BYTES - 1) / BLOCK_BYTES)

Size
column_cache_size(void)
{
	return sizeof(ColumnCache) + SLOTS * sizeof(Slot) + BLOCKS * (sizeof(uint32) + BLOCK_BYTES);
}

void
column_cache_init(void *region, bool found, LWLock *lock)
{
	cache = region;
	cache_lock = lock;
	links = (uint32 *) (cache->slots + SLOTS);
	blocks = (char *) (links + BLOCKS);
	if (found)
		return;
	memset(cache, 0, offsetof(ColumnCache, slots));
	cache->free = NO_BLOCK;
}

Size
column_cache_chunk_bytes(void)
{
	return column_cache_mb == 0 ? CHUNK_BYTES : Min(CHUNK_BYTES, BLOCKS * BLOCK_BYTES / 8);
}

/* --- reading --- */

static bool
is_of(const Slot *slot, const ColumnKey *key)
{
	return slot->chunk.serial != 0 && slot->stream == key->stream && slot->lowered == key->lowered;
}

static Slot *
slot_of(const ColumnChunk *chunk)
{
	Slot	   *slot = &cache->slots[chunk->slot];

	StrmAssert(chunk->serial != 0);
	return slot->chunk.serial == chunk->serial ? slot : NULL;
}

static Item *
find_item(Slot *slot, const char *field)
{
	if (field == NULL)
		return slot->items;
	for (Item *item = slot->items + 1; item < slot->items + slot->nitems; item++)
		if (item->bytes > 0 && strcmp(item->field, field) == 0)
			return item;
	return NULL;
}

/* Is the item valid for those of the ids that lie in its chunk? */
static bool
serves(const Slot *slot, const Item *item, IdRange ids)
{
	return item != NULL && sid_cmp(item->ids.lo, ids.lo) <= 0 &&
		(sid_cmp(item->ids.hi, ids.hi) >= 0 || sid_cmp(item->ids.hi, slot->chunk.ids.hi) == 0);
}

bool
column_cache_find(const ColumnKey *key, IdRange wanted, ColumnChunk *chunk)
{
	StreamId	id = wanted.lo;
	bool		complete = false;

	*chunk = (ColumnChunk) {{id, STREAMID_MAX}};
	LWLockAcquire(cache_lock, LW_SHARED);
	for (Slot *slot = cache->slots; slot < cache->slots + cache->nslots; slot++)
	{
		const IdRange *ids = &slot->chunk.ids;

		if (!is_of(slot, key) || sid_cmp(ids->hi, id) < 0 || sid_cmp(ids->lo, chunk->ids.hi) > 0)
			continue;
		if (sid_cmp(ids->lo, id) <= 0)
		{
			*chunk = slot->chunk;
			complete = true;
			for (int i = 0; i < key->nfields && complete; i++)
				complete = serves(slot, find_item(slot, key->fields[i]), wanted);
			break;
		}
		chunk->ids.hi = ids->lo;
		(void) sid_prev(&chunk->ids.hi);
	}
	LWLockRelease(cache_lock);
	return complete;
}

static void
copy_out(Item *item, char *to, IdRange *ids)
{
	uint32		block = item->first;

	for (uint32 done = 0; done < item->bytes; done += BLOCK_BYTES, block = links[block])
		memcpy(to + done, BLOCK(block), Min(item->bytes - done, BLOCK_BYTES));
	pg_atomic_write_u64(&item->used_at, strm_monotonic_us());
	if (sid_cmp(item->ids.lo, ids->lo) > 0)
		ids->lo = item->ids.lo;
	if (sid_cmp(item->ids.hi, ids->hi) < 0)
		ids->hi = item->ids.hi;
}

bool
column_cache_get(ColumnChunk *chunk, const char *field, StringInfo out)
{
	for (;;)
	{
		Slot	   *slot;
		Item	   *item;
		int			bytes;

		LWLockAcquire(cache_lock, LW_SHARED);
		slot = slot_of(chunk);
		item = slot != NULL ? find_item(slot, field) : NULL;
		bytes = item != NULL ? (int) item->bytes : 0;
		if (bytes > 0 && bytes < out->maxlen)
			copy_out(item, out->data, &chunk->ids);
		LWLockRelease(cache_lock);
		if (bytes < out->maxlen)
		{
			out->len = bytes;
			return bytes > 0;
		}
		resetStringInfo(out);
		enlargeStringInfo(out, bytes);
	}
}

/* --- evicting --- */

/* What has not been used since this time is idle.  Tests cannot wait a minute. */
static uint64
idle_since(void)
{
	uint64		now = strm_monotonic_us();
	uint64		patience = !strm_test_point_is("small-chunks") ? 60 * 1000 * 1000
		: (uint64) Max(GetCurrentTimestamp() - GetCurrentStatementStartTimestamp(), 0);

	return now - Min(now, patience);
}

/* A free block keeps no value, so that an erasure need only find the chunks. */
static void
drop_item(Item *item)
{
	for (uint32 n = BLOCKS_FOR(item->bytes); n > 0; n--)
	{
		uint32		block = item->first;

		memset(BLOCK(block), 0, BLOCK_BYTES);
		item->first = links[block];
		links[block] = cache->free;
		cache->free = block;
		cache->taken--;
	}
	item->bytes = 0;
}

static void
drop_chunk(Slot *slot)
{
	while (slot->nitems > 0)
		drop_item(&slot->items[--slot->nitems]);
	slot->chunk.serial = 0;
}

static uint64
used_at(Item *item)
{
	return pg_atomic_read_u64(&item->used_at);
}

/* Evicts the least recently used chunk or item, if it is idle.  It never takes from `spared`. */
static bool
evict(uint64 idle, bool whole_chunk, const Slot *spared)
{
	uint64		oldest = idle;
	Slot	   *owner = NULL;
	int			victim = 0;

	for (Slot *slot = cache->slots; slot < cache->slots + cache->nslots; slot++)
		for (int i = 0; slot != spared && i < Min(slot->nitems, whole_chunk ? 1 : SLOT_ITEMS); i++)
			if (slot->items[i].bytes > 0 && used_at(&slot->items[i]) < oldest)
			{
				oldest = used_at(&slot->items[i]);
				owner = slot;
				victim = i;
			}
	if (owner != NULL && victim == 0)
		drop_chunk(owner);
	else if (owner != NULL)
		drop_item(&owner->items[victim]);
	return owner != NULL;
}

bool
column_cache_has_room(Size bytes, bool new_chunk)
{
	uint64		idle = idle_since();
	Size		needed = BLOCKS_FOR(bytes) + COLUMN_FIELDS_MAX;
	bool		has_slot;
	Size		available;

	LWLockAcquire(cache_lock, LW_SHARED);
	has_slot = !new_chunk || (Size) cache->nslots < SLOTS;
	available = BLOCKS - cache->taken;
	for (int n = 0; n < cache->nslots && !(has_slot && available >= needed); n++)
	{
		Slot	   *slot = &cache->slots[n];

		has_slot |= slot->nitems == 0 || used_at(slot->items) < idle;
		for (int i = 0; i < slot->nitems; i++)
			if (used_at(&slot->items[i]) < idle)
				available += BLOCKS_FOR(slot->items[i].bytes);
	}
	LWLockRelease(cache_lock);
	return has_slot && available >= needed;
}

/* --- storing --- */

/* Returns NULL if all slots are in use. */
static Slot *
add_chunk(const ColumnKey *key, const ColumnChunk *chunk, uint64 idle)
{
	Slot	   *slot;

	for (slot = cache->slots; slot < cache->slots + cache->nslots; slot++)
		if (is_of(slot, key) && sid_cmp(slot->chunk.ids.lo, chunk->ids.hi) <= 0 &&
			sid_cmp(chunk->ids.lo, slot->chunk.ids.hi) <= 0)
			drop_chunk(slot);
	do
	{
		for (slot = cache->slots; slot < cache->slots + cache->nslots && slot->nitems > 0;)
			slot++;
	} while (slot == cache->slots + SLOTS && evict(idle, true, NULL));
	if (slot == cache->slots + SLOTS)
		return NULL;
	cache->nslots += slot == cache->slots + cache->nslots;
	*slot = (Slot) {*chunk, MyDatabaseId, key->stream, key->lowered};
	slot->chunk.slot = (int) (slot - cache->slots);
	slot->chunk.serial = ++cache->serials;
	return slot;
}

/* If the slot is full, its least recently used field gives way, unless that is not idle. */
static Item *
free_item(Slot *slot, uint64 idle)
{
	Item	   *oldest = slot->items + 1;

	for (Item *item = oldest; item < slot->items + slot->nitems; item++)
		if (item->bytes == 0)
			return item;
		else if (used_at(item) < used_at(oldest))
			oldest = item;
	if (slot->nitems < SLOT_ITEMS)
		return &APPEND(slot->items, slot->nitems, SLOT_ITEMS);
	if (used_at(oldest) >= idle)
		return NULL;
	drop_item(oldest);
	return oldest;
}

Size
column_item_bytes(const ColumnItem *item)
{
	Size		bytes = 0;

	for (size_t i = 0; i < lengthof(item->pieces); i++)
		bytes += item->pieces[i].bytes;
	return bytes;
}

static void
copy_in(const ColumnItem *item, uint32 block)
{
	Size		used = 0;		/* of the block */

	for (size_t i = 0; i < lengthof(item->pieces); i++)
		for (Size done = 0, n; done < item->pieces[i].bytes; done += n, used += n)
		{
			if (used == BLOCK_BYTES)
			{
				block = links[block];
				used = 0;
			}
			n = Min(item->pieces[i].bytes - done, BLOCK_BYTES - used);
			if (item->pieces[i].data != NULL)
				memcpy(BLOCK(block) + used, (const char *) item->pieces[i].data + done, n);
			else
				memset(BLOCK(block) + used, 0, n);
		}
}

static bool
add_item(Slot *slot, const char *field, IdRange ids, const ColumnItem *data, uint64 idle)
{
	Size		bytes = column_item_bytes(data);
	Item	   *item;
	uint32	   *link;

	while (BLOCKS - cache->taken < BLOCKS_FOR(bytes))
		if (!evict(idle, false, slot))
			return false;
	if ((item = free_item(slot, idle)) == NULL)
		return false;
	pg_atomic_init_u64(&item->used_at, strm_monotonic_us());
	item->bytes = (uint32) bytes;
	item->ids = ids;
	strlcpy(item->field, field, sizeof(item->field));
	link = &item->first;
	for (Size n = BLOCKS_FOR(bytes); n > 0; n--, link = &links[*link])
	{
		if ((*link = cache->free) == NO_BLOCK)
			*link = cache->nblocks++;
		else
			cache->free = links[*link];
		StrmAssert(*link < BLOCKS);
		cache->taken++;
	}
	copy_in(data, item->first);
	return true;
}

uint64
column_cache_erasures(void)
{
	uint64		erasures;

	LWLockAcquire(cache_lock, LW_SHARED);
	erasures = cache->erasures;
	LWLockRelease(cache_lock);
	return erasures;
}

void
column_cache_put(const ColumnKey *key, const ColumnChunk *chunk, uint64 erasures,
				 const ColumnItem *ids, const ColumnItem *items)
{
	uint64		idle = idle_since();
	Slot	   *slot = NULL;
	bool		stored;

	LWLockAcquire(cache_lock, LW_EXCLUSIVE);
	if (erasures == cache->erasures)
		slot = ids != NULL ? add_chunk(key, chunk, idle) : slot_of(chunk);
	stored = slot != NULL && (ids == NULL || add_item(slot, "", chunk->ids, ids, idle));
	for (int i = 0; i < key->nfields && stored; i++)
	{
		Item	   *old = find_item(slot, key->fields[i]);

		if (serves(slot, old, chunk->ids))
			continue;
		if (old != NULL)
			drop_item(old);
		stored = add_item(slot, key->fields[i], chunk->ids, &items[i], idle);
	}
	if (!stored && slot != NULL && ids != NULL)
		drop_chunk(slot);
	LWLockRelease(cache_lock);
}

void
column_cache_drop(const ColumnChunk *chunk)
{
	LWLockAcquire(cache_lock, LW_EXCLUSIVE);
	if (slot_of(chunk) != NULL)
		drop_chunk(slot_of(chunk));
	LWLockRelease(cache_lock);
}

/* The chunks of dropped streams must go too, and they are known only by their database. */
void
column_cache_erase(void)
{
	int			nslots;

	LWLockAcquire(cache_lock, LW_EXCLUSIVE);
	cache->erasures++;
	nslots = cache->nslots;
	LWLockRelease(cache_lock);
	for (Slot *slot = cache->slots; slot < cache->slots + nslots; slot++)
	{
		LWLockAcquire(cache_lock, LW_EXCLUSIVE);
		if (slot->database == MyDatabaseId)
			drop_chunk(slot);
		LWLockRelease(cache_lock);
	}
}
