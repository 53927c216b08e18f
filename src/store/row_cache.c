/*
 * row_cache.c
 *	  Evicted rows that are back in shared memory while a group works through them by key.
 */
#include "postgres.h"

#include "store/backlog.h"
#include "store/memory.h"
#include "store/row_cache.h"

/* A row is stale once the groups have started this many jobs from other rows. */
#define STALE_AFTER		8192

/* So many rows are checked for each one that is added, which bounds the share of stale ones. */
#define SWEEP_ROWS		4

/* Rows are added only while this fraction of stream.memory is free, besides the spare. */
#define FREE_FRACTION	4

typedef struct CachedRow
{
	KeptRow		row;			/* without lp */
	EngHandle	lp;
	uint64		used_at;		/* RowCache.clock */
} CachedRow;

typedef struct RowCache
{
	IdTree		rows;			/* KeptRow.from -> CachedRow */
	StreamId	swept;			/* the search for stale rows continues above this */
	uint64		clock;			/* counts the jobs */
	uint64		bytes;			/* of the listpacks, as allocated */
	EngHandle	user;			/* the GroupShare that has used it last, which has an index */
} RowCache;

static RowCache *
cache_of(const SharedStream *ss)
{
	return ss->row_cache != 0 ? STRM_PTR(RowCache, ss->row_cache) : NULL;
}

static CachedRow *
find_row(const SharedStream *ss, uint32 as_of, StreamId at)
{
	const RowCache *cache = cache_of(ss);
	const IdNode *node = cache != NULL ? idtree_upto(&StrmArena, &cache->rows, at) : NULL;
	CachedRow  *r = node != NULL ? STRM_PTR(CachedRow, node->block) : NULL;

	AssertLocked(ss);
	return r != NULL && r->row.id == ss->id && r->row.as_of == as_of &&
		sid_cmp(at, r->row.upto) <= 0 ? r : NULL;
}

bool
row_cache_get(const SharedStream *ss, uint32 as_of, StreamId at, KeptRow *row)
{
	const CachedRow *r = find_row(ss, as_of, at);

	if (r == NULL)
		return false;
	*row = r->row;
	row->lp = STRM_PTR(uint8, r->lp);
	return true;
}

bool
row_cache_use(GroupShare *g, uint32 as_of, StreamId at)
{
	SharedStream *ss = STRM_PTR(SharedStream, g->stream);
	RowCache   *cache = cache_of(ss);
	CachedRow  *r = find_row(ss, as_of, at);

	AssertLockedExclusive(ss);
	StrmAssert(has_backlog(g));
	if (cache == NULL)
		return false;
	cache->user = g->self;
	cache->clock++;
	if (r != NULL)
		r->used_at = cache->clock;
	return r != NULL;
}

static void
remove_row(RowCache *cache, const IdNode *node)
{
	EngHandle	h = node->block;
	EngHandle	lp = STRM_PTR(CachedRow, h)->lp;

	cache->bytes -= arena_room(&StrmArena, lp);
	idtree_remove(&StrmArena, &cache->rows, node->key);
	arena_free(&StrmArena, lp);
	arena_free(&StrmArena, h);
}

/* The next row above the id, or else the first. */
static const IdNode *
next_row(const RowCache *cache, StreamId id)
{
	const IdNode *node = idtree_above(&StrmArena, &cache->rows, id);

	if (node == NULL)
		node = idtree_find(&StrmArena, &cache->rows, STREAMID_MIN);
	return node != NULL ? node : idtree_above(&StrmArena, &cache->rows, STREAMID_MIN);
}

static void
sweep(RowCache *cache)
{
	for (int i = 0; i < SWEEP_ROWS && cache->rows.nkeys > 0; i++)
	{
		const IdNode *node = next_row(cache, cache->swept);

		cache->swept = node->key;
		if (cache->clock - STRM_PTR(CachedRow, node->block)->used_at > STALE_AFTER)
			remove_row(cache, node);
	}
}

/* Older copies that begin in the row's range would hide it. */
static void
remove_overlaps(RowCache *cache, const KeptRow *row)
{
	const IdNode *node;

	while ((node = idtree_upto(&StrmArena, &cache->rows, row->upto)) != NULL &&
		   sid_cmp(node->key, row->from) >= 0)
		remove_row(cache, node);
}

static void
insert_row(RowCache *cache, const KeptRow *row)
{
	EngHandle	lp = arena_alloc(&StrmArena, row->bytes, ARENA_NORMAL);
	EngHandle	h = lp != 0 ? arena_alloc(&StrmArena, sizeof(CachedRow), ARENA_NORMAL) : 0;
	IdNode	   *node = h != 0 ? idtree_insert(&StrmArena, &cache->rows, row->from, ARENA_NORMAL)
		: NULL;

	if (node == NULL)
	{
		if (h != 0)
			arena_free(&StrmArena, h);
		if (lp != 0)
			arena_free(&StrmArena, lp);
		return;
	}
	node->block = h;
	*STRM_PTR(CachedRow, h) = (CachedRow) {.row = *row, .lp = lp, .used_at = cache->clock};
	STRM_PTR(CachedRow, h)->row.lp = NULL;
	memcpy(STRM_PTR(uint8, lp), row->lp, row->bytes);
	cache->bytes += arena_room(&StrmArena, lp);
}

void
row_cache_add(GroupShare *g, const KeptRow *row)
{
	SharedStream *ss = STRM_PTR(SharedStream, g->stream);

	AssertLockedExclusive(ss);
	StrmAssert(has_backlog(g) && row->fits && row->lp != NULL);
	if (ss->row_cache != 0)
		sweep(cache_of(ss));
	if (strm_memory_free() < strm_spare_size() + strm_memory_size() / FREE_FRACTION + row->bytes)
		return;
	if (ss->row_cache == 0)
	{
		ss->row_cache = arena_alloc(&StrmArena, sizeof(RowCache), ARENA_NORMAL);
		if (ss->row_cache == 0)
			return;
		*cache_of(ss) = (RowCache) {.user = g->self};
	}
	remove_overlaps(cache_of(ss), row);
	insert_row(cache_of(ss), row);
}

uint32
row_cache_drop(SharedStream *ss)
{
	RowCache   *cache = cache_of(ss);
	uint32		n = 0;

	if (cache == NULL)
		return 0;
	AssertLockedExclusive(ss);
	for (; cache->rows.nkeys > 0; n++)
		remove_row(cache, STRM_PTR(IdNode, cache->rows.root));
	arena_free(&StrmArena, ss->row_cache);
	ss->row_cache = 0;
	return n;
}

void
row_cache_leave(const GroupShare *g)
{
	SharedStream *ss = STRM_PTR(SharedStream, g->stream);

	if (ss->row_cache != 0 && cache_of(ss)->user == g->self)
		(void) row_cache_drop(ss);
}

uint64
row_cache_bytes(const SharedStream *ss)
{
	AssertLocked(ss);
	return ss->row_cache != 0 ? cache_of(ss)->bytes : 0;
}
