/*
 * headroom.c
 *	  The record of what repairs have appended to a stream.
 *
 * Locking: the stream's.
 */
#include "headroom.h"

static void
add_amount(Amount *sum, Amount more)
{
	sum->entries += more.entries;
	sum->bytes += more.bytes;
}

EngStatus
headroom_add(Arena *a, Headroom *h, StreamId upto, Amount amount, ArenaUse use)
{
	IdNode	   *n = idtree_find(a, &h->repairs, upto);

	if (n == NULL)
		n = idtree_insert(a, &h->repairs, upto, use);
	if (n == NULL)
		return ENG_NOMEM;
	add_amount(&n->amount, amount);
	add_amount(&h->total, amount);
	return ENG_OK;
}

void
headroom_lapse(Arena *a, Headroom *h, StreamId first)
{
	const IdNode *n;

	if (!sid_prev(&first))
		return;
	while ((n = idtree_upto(a, &h->repairs, first)) != NULL)
	{
		h->total.entries -= n->amount.entries;
		h->total.bytes -= n->amount.bytes;
		idtree_remove(a, &h->repairs, n->key);
	}
}

/* No trim might ever pass the records above `last`, so they become one at that id. */
void
headroom_lowered(Arena *a, Headroom *h, StreamId last)
{
	IdNode	   *into = idtree_find(a, &h->repairs, last);
	IdNode	   *n;

	if (sid_is_zero(last))
		headroom_clear(a, h);
	while ((n = idtree_above(a, &h->repairs, last)) != NULL)
	{
		if (into == NULL)
		{
			into = n;
			into->key = last;
			continue;
		}
		add_amount(&into->amount, n->amount);
		idtree_remove(a, &h->repairs, n->key);
	}
}

void
headroom_clear(Arena *a, Headroom *h)
{
	idtree_clear(a, &h->repairs);
	h->total = (Amount) {0};
}

const char *
headroom_check(const Arena *a, const Headroom *h, StreamId last)
{
	Amount		sum = {0};

	for (const IdNode *n = idtree_above(a, &h->repairs, STREAMID_MIN);
		 n != NULL && sid_cmp(n->key, last) <= 0; n = idtree_above(a, &h->repairs, n->key))
		add_amount(&sum, n->amount);
	if (sum.entries != h->total.entries || sum.bytes != h->total.bytes)
		return "the headroom for repaired jobs is miscounted";
	return idtree_check(a, &h->repairs);
}
