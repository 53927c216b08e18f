/*
 * idset.c
 *	  A set of ids: adding and removing ranges.
 *
 * Each range is a node, and ranges that touch are one.  A change allocates at most one node, and
 * does so first.
 *
 * Locking: none here; the owner's, as for the tree.
 */
#include "idset.h"

static IdNode *
range_of(const Arena *a, const IdSet *s, StreamId id)
{
	IdNode	   *n = idtree_upto(a, &s->ranges, id);

	return n != NULL && sid_cmp(id, n->last) <= 0 ? n : NULL;
}

/* Is there no id between the end of one range and the start of a later one? */
static bool
touch(StreamId last, StreamId first)
{
	return !sid_next(&last) || sid_cmp(first, last) <= 0;
}

bool
idset_has(const Arena *a, const IdSet *s, StreamId id)
{
	return range_of(a, s, id) != NULL;
}

bool
idset_range(const Arena *a, const IdSet *s, StreamId id, StreamId *lo, StreamId *hi)
{
	const IdNode *n = range_of(a, s, id);

	if (n == NULL)
		return false;
	*lo = n->key;
	*hi = n->last;
	return true;
}

bool
idset_next(const Arena *a, const IdSet *s, StreamId from, StreamId *lo, StreamId *hi)
{
	const IdNode *n = idtree_range_from(a, &s->ranges, from);

	if (n == NULL)
		return false;
	*lo = sid_cmp(n->key, from) > 0 ? n->key : from;
	*hi = n->last;
	return true;
}

bool
idset_step_back(const Arena *a, const IdSet *s, StreamId *id, unsigned n)
{
	for (; n > 0; n--)
	{
		const IdNode *range = sid_prev(id) ? idtree_upto(a, &s->ranges, *id) : NULL;

		if (range == NULL)
			return false;
		*id = range->key;
	}
	return true;
}

EngStatus
idset_add(Arena *a, IdSet *s, StreamId lo, StreamId hi, ArenaUse use)
{
	IdNode	   *n = idtree_upto(a, &s->ranges, lo);
	IdNode	   *next;

	if (sid_cmp(lo, hi) > 0)
		return ENG_OK;
	if (n == NULL || !touch(n->last, lo))
		n = idtree_insert(a, &s->ranges, lo, use);
	else if (sid_cmp(n->last, hi) > 0)
		return ENG_OK;
	if (n == NULL)
		return ENG_NOMEM;
	n->last = hi;
	while ((next = idtree_above(a, &s->ranges, lo)) != NULL && touch(hi, next->key))
	{
		if (sid_cmp(next->last, hi) > 0)
			n->last = next->last;
		idtree_remove(a, &s->ranges, next->key);
	}
	return ENG_OK;
}

EngStatus
idset_remove(Arena *a, IdSet *s, StreamId lo, StreamId hi, ArenaUse use)
{
	IdNode	   *n = range_of(a, s, lo);
	StreamId	past = hi;

	if (sid_cmp(lo, hi) > 0)
		return ENG_OK;
	(void) sid_next(&past);
	if (n != NULL && sid_cmp(n->key, lo) < 0)
	{
		if (sid_cmp(n->last, hi) > 0)
		{
			IdNode	   *rest = idtree_insert(a, &s->ranges, past, use);

			if (rest == NULL)
				return ENG_NOMEM;
			rest->last = n->last;
		}
		n->last = lo;
		(void) sid_prev(&n->last);
		n = NULL;
	}
	while ((n != NULL || (n = idtree_above(a, &s->ranges, lo)) != NULL) && sid_cmp(n->key, hi) <= 0)
	{
		if (sid_cmp(n->last, hi) > 0)
			n->key = past;
		else
		{
			idtree_remove(a, &s->ranges, n->key);
			n = NULL;
		}
	}
	return ENG_OK;
}

void
idset_drop(Arena *a, IdSet *s, StreamId id)
{
	const IdNode *n = range_of(a, s, id);

	if (n != NULL)
		idtree_remove(a, &s->ranges, n->key);
}

void
idset_charge(ArenaCharge *c, uint32_t n)
{
	idtree_charge(c, n);
}

void
idset_clear(Arena *a, IdSet *s)
{
	idtree_clear(a, &s->ranges);
}

const char *
idset_check(const Arena *a, const IdSet *s)
{
	const char *problem = idtree_check(a, &s->ranges);
	const IdNode *n = idtree_upto(a, &s->ranges, STREAMID_MAX);

	while (problem == NULL && n != NULL)
	{
		StreamId	first = n->key;
		StreamId	below = first;

		if (sid_cmp(first, n->last) > 0)
			return "a range of a set is empty";
		n = sid_prev(&below) ? idtree_upto(a, &s->ranges, below) : NULL;
		if (n != NULL && touch(n->last, first))
			return "two ranges of a set touch";
	}
	return problem;
}
