/*
 * pair_search.c
 *	  Finding the idempotency keys of entries.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "command/pair.h"
#include "sched/spec.h"
#include "xact/pend.h"

/* Stores as many of an entry's pairs as there is room for, and returns how many it has. */
static Size
find_pairs(const Pend *p, StreamId id, SetPair *pairs, Size room)
{
	const SetPair *own = pend_pair_of(p, id);
	SetPair		pair = {.id = id};
	EngHandle	at = 0;
	Size		n = 0;

	AssertLocked(p->ss);
	if (own != NULL && n++ < room)
		pairs[0] = *own;
	for (; idmp_next_of(&StrmArena, &p->ss->stream.idmp, id, &at, &pair.key); n++)
		if (n < room)
			pairs[n] = pair;
	return n;
}

int
strm_pairs_of(Target *t, const StreamId *ids, int n, SetPair **pairs)
{
	Size		cap = n;
	Size		found = 0;
	int			i = 0;

	pairs_index(t->pend);
	*pairs = palloc_extended(cap * sizeof(SetPair), MCXT_ALLOC_HUGE);
	while (i < n && strm_lock(t->ss, t->id, LW_SHARED))
	{
		int			end = Min(n, i + BATCH);

		for (; i < end; i++)
		{
			Size		more = sid_cmp(ids[i], FORGOTTEN_ID) == 0 ? 0
				: find_pairs(t->pend, ids[i], *pairs + found, cap - found);

			if (more > cap - found)
				break;
			found += more;
		}
		strm_unlock(t->ss);
		if (i < end)
			GROW(*pairs, cap, cap, 1);
		CHECK_FOR_INTERRUPTS();
	}
	return (int) found;
}
