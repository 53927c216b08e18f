/*
 * pair_index.c
 *	  Finding a transaction's own idempotency keys, by key or by the id of their entry.
 *
 * A long list of pairs gets two chained hash tables.  A chain leads from newer pairs to older ones,
 * so a rollback to a savepoint only has to pop their heads.  The tables grow before an operation,
 * outside the lock; a search goes through the few pairs that came since one by one.
 */
#include "postgres.h"

#include "common/hashfn.h"

#include "xact/pend.h"

#define FEW_PAIRS	16

typedef enum PairPart
{
	BY_KEY,
	BY_ID,
	PAIR_PARTS
} PairPart;

/* Positions in Pend.pairs, or -1. */
typedef struct Slot
{
	int			newest[PAIR_PARTS]; /* in the bucket with this number */
	int			older[PAIR_PARTS];	/* in the bucket of the pair with this number */
} Slot;

typedef struct PairIndex
{
	int			n;				/* the pairs below this position are indexed */
	int			size;
	Slot		slots[FLEXIBLE_ARRAY_MEMBER];
} PairIndex;

static int *
bucket(PairIndex *index, const SetPair *pair, PairPart by)
{
	uint32		hash = by == BY_KEY ? hash_bytes((const uint8 *) &pair->key, sizeof(IdmpKey))
		: hash_bytes((const uint8 *) &pair->id, sizeof(StreamId));

	return &index->slots[hash % index->size].newest[by];
}

void
pairs_index(Pend *p)
{
	PairIndex  *index = p->pair_index;

	if (p->npairs - (index != NULL ? index->n : 0) < FEW_PAIRS)
		return;
	if (index == NULL || index->size < p->npairs)
	{
		int			size = (int) Min(2 * (int64) p->npairs, PG_INT32_MAX);

		index = MemoryContextAllocHuge(pend_context(), sizeof(PairIndex) + size * sizeof(Slot));
		*index = (PairIndex) {.size = size};
		memset(index->slots, -1, size * sizeof(Slot));
		if (p->pair_index != NULL)
			pfree(p->pair_index);
		p->pair_index = index;
	}
	for (; index->n < p->npairs; index->n++)
		for (PairPart by = 0; by < PAIR_PARTS; by++)
		{
			int		   *newest = bucket(index, &p->pairs[index->n].pair, by);

			index->slots[index->n].older[by] = *newest;
			*newest = index->n;
		}
}

void
pairs_cut(Pend *p, int from, int to)
{
	PairIndex  *index = p->pair_index;

	while (index != NULL && index->n > from)
	{
		index->n--;
		for (PairPart by = 0; by < PAIR_PARTS; by++)
			*bucket(index, &p->pairs[index->n].pair, by) = index->slots[index->n].older[by];
	}
}

/* The newest pair that has the key or the id of `like`, unless xdeclare has forgotten it. */
static const SetPair *
find_newest(const Pend *p, const SetPair *like, PairPart by)
{
	PairIndex  *index = p->pair_index;
	int			indexed = index != NULL ? index->n : 0;
	int			from = 0;
	int			i = p->npairs;

	StrmAssert(indexed <= p->npairs);
	for (int h = p->nheaders - 1; h >= 0 && from == 0; h--)
		if (p->headers[h].forgets)
			from = p->headers[h].set.pairs;
	while (i > 0)
	{
		i = i > indexed ? i - 1
			: i == indexed ? *bucket(index, like, by) : index->slots[i].older[by];
		if (i < from)
			break;
		if (by == BY_KEY ? memcmp(&p->pairs[i].pair.key, &like->key, sizeof(IdmpKey)) == 0
			: sid_cmp(p->pairs[i].pair.id, like->id) == 0)
			return &p->pairs[i].pair;
	}
	return NULL;
}

bool
pend_pair(const Pend *p, const IdmpKey *key, StreamId *id)
{
	const SetPair *pair = find_newest(p, &(SetPair) {.key = *key}, BY_KEY);

	if (pair != NULL)
		*id = pair->id;
	return pair != NULL;
}

const SetPair *
pend_pair_of(const Pend *p, StreamId id)
{
	return find_newest(p, &(SetPair) {.id = id}, BY_ID);
}
