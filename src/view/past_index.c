/*
 * past_index.c
 *	  A private index of the removals in the ring that a snapshot does not see.
 *
 * Commits can pass each other, so a snapshot can see a change set and miss an earlier one.  A
 * rebuild then applies only the later one, and the index must give the same:
 *
 *	missed				seen, and later			so
 *	any removal			a trim					what the trim covers stays removed
 *	an acknowledgement	delete_acked removes it	the entry comes back
 *	any removal			another of that entry	only a rebuild can tell
 *	UNDO_ORDER			anything, or vice versa	the same
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/memutils.h"

#include "view/past_index.h"
#include "view/rebuilt.h"

#define ITEMS_MAX	(1 << 18)
#define LATER_MAX	4096		/* each missed record is compared with all of them */

typedef struct RemovedList
{
	Removed    *items;
	int			n;
	int			cap;
} RemovedList;

/* A walk from the newest block. */
typedef struct Indexing
{
	RemovalIndex *index;
	const PastLook *look;
	bool		failed;			/* only a rebuild can tell */

	/* the seen blocks that it has passed; they are read only if a missed one follows */
	bool		any_later;
	UndoWalk   *unread;
	int			nunread;
	int			unread_cap;
	StreamId	floor;			/* their trims leave nothing below */
	RemovedList later;			/* their other records */
	RemovedList revived;
} Indexing;

static void
list_add(RemovedList *list, Removed item)
{
	GROW(list->items, list->n, list->cap, 1);
	APPEND(list->items, list->n, list->cap) = item;
}

static Removed
item_of(const UndoRecord *r, uint64 node)
{
	return (Removed) {r->ids, r->ids.hi, node, r->entries, UNCOUNTED, r->bytes, r->kind, r->by_ack};
}

/* Reads the seen blocks that were passed. */
static void
read_later(Indexing *ix)
{
	while (ix->nunread > 0 && !ix->failed)
	{
		UndoWalk   *w = &ix->unread[--ix->nunread];
		UndoRecord	r;
		uint64		node;

		while (undo_next_record(w, &r, &node))
		{
			if (r.kind == UNDO_ORDER || r.kind == UNDO_UNKNOWN || ix->later.n == LATER_MAX)
				ix->failed = true;
			else if (r.kind != UNDO_TRIM)
				list_add(&ix->later, item_of(&r, node));
			else if (sid_next(&r.ids.hi) && sid_cmp(r.ids.hi, ix->floor) > 0)
				ix->floor = r.ids.hi;
		}
		ix->failed |= w->overwritten;
	}
}

/* Would a seen set have removed some of these ids, had they been there? */
static bool
is_contested(const Indexing *ix, IdRange ids, bool by_acks)
{
	for (const Removed *r = ix->later.items; r < ix->later.items + ix->later.n; r++)
		if ((r->kind == UNDO_ABSENT || (by_acks && r->kind == UNDO_ACKED)) &&
			ids_overlap(r->ids, ids))
			return true;
	return false;
}

static void
add_item(Indexing *ix, Removed item, bool contested)
{
	RemovalIndex *index = ix->index;
	const IdRange *unseen;

	if (sid_cmp(item.ids.lo, ix->floor) < 0)
	{
		item.ids.lo = ix->floor;
		item.entries = UNCOUNTED;
	}
	unseen = unseen_range(ix->look->unseen, item.ids.lo);
	if (ids_are_empty(item.ids) || sid_cmp(item.ids.lo, ix->look->newest) > 0 ||
		(unseen != NULL && sid_cmp(item.ids.hi, unseen->hi) <= 0))
		return;
	if (contested)
	{
		item.kind = UNDO_LOST;
		item.entries = UNCOUNTED;
	}
	ix->failed |= index->n == ITEMS_MAX;
	if (ix->failed)
		return;
	GROW_IN(GetMemoryChunkContext(index), index->items, index->n, index->cap, 1);
	APPEND(index->items, index->n, index->cap) = item;
}

/* Several groups can have acknowledged it. */
static bool
is_revived(const Indexing *ix, const Removed *item)
{
	for (const Removed *r = ix->revived.items; r < ix->revived.items + ix->revived.n; r++)
		if (r->node == item->node && sid_cmp(r->ids.lo, item->ids.lo) == 0)
			return true;
	return false;
}

/* The snapshot misses an acknowledgement, without which delete_acked would have kept the entry. */
static void
revive(Indexing *ix, IdRange id)
{
	for (const Removed *r = ix->later.items; r < ix->later.items + ix->later.n; r++)
	{
		Removed		item;

		if (r->kind > UNDO_LOST || !r->by_ack || !ids_overlap(r->ids, id))
			continue;
		item = *r;
		item.ids = id;
		item.entries = UNCOUNTED;

		if (is_revived(ix, &item))
			continue;
		list_add(&ix->revived, item);
		add_item(ix, item, is_contested(ix, id, false));
	}
}

static void
read_missed(Indexing *ix, UndoWalk *w)
{
	UndoRecord	r;
	uint64		node;

	read_later(ix);
	while (!ix->failed && undo_next_record(w, &r, &node))
	{
		if (r.kind <= UNDO_LOST)
			add_item(ix, item_of(&r, node), is_contested(ix, r.ids, true));
		else if (r.kind == UNDO_ACKED)
			revive(ix, r.ids);
		else if (r.kind == UNDO_UNKNOWN || (r.kind == UNDO_ORDER && ix->any_later))
			ix->failed = true;
	}
}

/* Returns false if only a rebuild can tell. */
static bool
walk(RemovalIndex *index, const PastLook *look)
{
	Indexing	ix = {index, look};
	UndoWalk	w = {look->snap, look->mark.newest, index->link};
	void	   *arrays[3];

	while (!ix.failed && undo_next_block(&w))
	{
		CHECK_FOR_INTERRUPTS();
		if (!TransactionIdIsValid(w.block.xid) || !strm_xid_seen(w.block.xid, look->snap))
		{
			read_missed(&ix, &w);
			continue;
		}
		GROW(ix.unread, ix.nunread, ix.unread_cap, 1);
		APPEND(ix.unread, ix.nunread, ix.unread_cap) = w;
		ix.any_later = true;
	}
	arrays[0] = ix.unread;
	arrays[1] = ix.later.items;
	arrays[2] = ix.revived.items;
	for (int i = 0; i < lengthof(arrays); i++)
		if (arrays[i] != NULL)
			pfree(arrays[i]);
	return !ix.failed && !w.overwritten;
}

static int
compare_items(const void *a, const void *b)
{
	return sid_cmp(((const Removed *) a)->ids.lo, ((const Removed *) b)->ids.lo);
}

/* Merges the sorted items from this one on with the earlier ones.  Returns the first that moved. */
static int
merge_new(RemovalIndex *index, int from)
{
	Removed    *items = index->items;
	int			left = index->n - from;
	Removed    *added;

	if (from == 0 || left == 0 || compare_items(&items[from - 1], &items[from]) <= 0)
		return from;
	added = memcpy(palloc(left * sizeof(Removed)), items + from, left * sizeof(Removed));
	for (int at = index->n - 1; left > 0; at--)
		items[at] = from > 0 && compare_items(&items[from - 1], &added[left - 1]) > 0
			? items[--from] : added[--left];
	pfree(added);
	return from;
}

/* Sorts in the items from this one on.  They come newest first, and so mostly in reverse. */
static void
sort_new(RemovalIndex *index, int from)
{
	Removed    *items = index->items;

	for (int i = from, k = index->n - 1; i < k; i++, k--)
	{
		Removed		newer = items[i];

		items[i] = items[k];
		items[k] = newer;
	}
	if (index->n - from > 1)
		qsort(items + from, index->n - from, sizeof(Removed), compare_items);
	for (int i = merge_new(index, from); i < index->n; i++)
		items[i].reach = i > 0 && sid_cmp(items[i - 1].reach, items[i].ids.hi) > 0
			? items[i - 1].reach : items[i].ids.hi;
}

static void
drop_items(RemovalIndex *index)
{
	index->n = index->ncounted = 0;
	index->seen = 0;
}

/* The first look has waited for all that the snapshot sees, so later walks meet none of that. */
RemovalIndex *
index_catch_up(const PastLook *look)
{
	MemoryContext context;
	RemovalIndex **slot = past_index_slot(look->t, look->snap, &context);
	RemovalIndex *index;
	int			known;

	if (*slot == NULL)
		*slot = MemoryContextAllocZero(context, sizeof(RemovalIndex));
	index = *slot;
	if (index->stream != look->t->id)
	{
		drop_items(index);
		index->link = 0;
		index->has_gap = false;
	}
	else if (look->mark.newest.link <= index->link)
		return index;
	index->stream = 0;
	known = index->n;
	if (walk(index, look))
		sort_new(index, known);
	else
	{
		drop_items(index);
		index->has_gap = true;
		index->gap_upto = look->mark.top;
	}
	index->link = look->mark.newest.link;
	index->stream = look->t->id;
	return index;
}

bool
index_find(const RemovalIndex *index, IdRange ids, int *from, int *to)
{
	int			lo = 0;

	for (int hi = index->n; lo < hi;)
	{
		if (sid_cmp(index->items[(lo + hi) / 2].reach, ids.lo) < 0)
			lo = (lo + hi) / 2 + 1;
		else
			hi = (lo + hi) / 2;
	}
	*from = lo;
	for (int hi = index->n; lo < hi;)
	{
		if (sid_cmp(index->items[(lo + hi) / 2].ids.lo, ids.hi) <= 0)
			lo = (lo + hi) / 2 + 1;
		else
			hi = (lo + hi) / 2;
	}
	*to = lo;
	return !index->has_gap || sid_cmp(ids.lo, index->gap_upto) > 0;
}
