/*
 * pair_search.c
 *	  Finding the idempotency keys of entries.
 *
 * The stream has no index from ids to pairs.  A transaction sorts a copy of them and keeps it, so
 * that a search for each row of a query takes no more than linear time in all.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "command/pair.h"
#include "xact/pend.h"

typedef struct PairsById
{
	uint64		added;			/* Idmp.added at the time of the copy */
	StreamId	complete_below; /* no pair can be added later for a lower id */
	Size		n;
	Size		cap;
	SetPair		pairs[FLEXIBLE_ARRAY_MEMBER];
} PairsById;

StaticAssertDecl(offsetof(SetPair, id) == 0, "pairs are sorted as ids");

static bool
copy_pair(void *arg, const IdmpKey *key, StreamId id)
{
	PairsById  *copy = arg;

	APPEND(copy->pairs, copy->n, copy->cap) = (SetPair) {id, *key};
	return true;
}

/* False: the copy is too small. */
static bool
copy_pairs(Pend *p, PairsById *copy)
{
	const Stream *s = &p->ss->stream;
	StreamId	horizon;

	AssertLocked(p->ss);
	if (copy == NULL || copy->cap < s->idmp.npairs)
		return false;
	copy->added = s->idmp.added;
	copy->complete_below = s->last_id;
	if (strm_horizon(p->ss, p->part, &horizon) && sid_cmp(horizon, s->last_id) < 0)
		copy->complete_below = horizon;
	copy->n = 0;
	idmp_each(&StrmArena, &s->idmp, copy_pair, copy);
	return true;
}

/* A copy that has every merged pair up to this id.  NULL: there is none. */
static const PairsById *
merged_pairs(Target *t, StreamId upto)
{
	Pend	   *p = t->pend;

	while (strm_lock(t->ss, t->id, LW_SHARED))
	{
		PairsById  *copy = p->pairs_by_id;
		const Idmp *idmp = &t->ss->stream.idmp;
		Size		npairs = idmp->npairs;
		bool		serves = copy == NULL ? npairs == 0
			: copy->added == idmp->added || sid_cmp(upto, copy->complete_below) < 0;
		bool		copied = !serves && copy_pairs(p, copy);

		strm_unlock(t->ss);
		if (copied)
			qsort(copy->pairs, copy->n, sizeof(SetPair), sid_sort_cmp);
		if (serves || copied)
			return copy;

		/* The room to spare outgrows what others add meanwhile. */
		npairs += npairs / 4 + 16;
		p->pairs_by_id = MemoryContextAllocHuge(GetMemoryChunkContext(p),
												sizeof(PairsById) + npairs * sizeof(SetPair));
		*p->pairs_by_id = (PairsById) {.added = PG_UINT64_MAX, .cap = npairs};
		if (copy != NULL)
			pfree(copy);
	}
	return NULL;
}

int
strm_pairs_of(Target *t, const StreamId *ids, int n, SetPair **pairs)
{
	const Pend *p = t->pend;
	const PairsById *merged = n > 0 ? merged_pairs(t, ids[n - 1]) : NULL;
	bool		names_own = n > 0 && p->nchunks > 0 && sid_cmp(ids[n - 1], p->chunks[0].first) >= 0;
	int			found = 0;

	/* An entry that was added with a pair has just that one. */
	*pairs = palloc_extended(n * sizeof(SetPair), MCXT_ALLOC_HUGE);
	for (int i = 0; names_own && i < p->npairs && found < n; i++)
	{
		const SetPair *pair = &p->pairs[i].pair;

		if (sid_cmp(pair->id, FORGOTTEN_ID) != 0 &&
			bsearch(pair, ids, n, sizeof(StreamId), sid_sort_cmp) != NULL)
			APPEND(*pairs, found, n) = *pair;
	}
	for (int i = 0; merged != NULL && i < n && found < n; i++)
	{
		const SetPair *pair = bsearch(&ids[i], merged->pairs, merged->n, sizeof(SetPair),
									  sid_sort_cmp);

		if (pair != NULL && sid_cmp(pair->id, FORGOTTEN_ID) != 0)
			APPEND(*pairs, found, n) = *pair;
	}
	return found;
}
