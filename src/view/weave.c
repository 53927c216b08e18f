/*
 * weave.c
 *	  Putting the entries of overlapping nodes into one order.
 *
 * Nodes that overlap no other stay as they are.  The rest are split into runs:
 *
 *		[1 2 5 6] [3 4] [7 8]	->	[1 2] [3 4] [5 6] [7 8]
 */
#include "postgres.h"

#include "view/weave.h"

/* An entry, and the node that has it. */
typedef struct Strand
{
	NodeEntry	e;
	const WeaveNode *node;
} Strand;

void
weave_add(Weave *w, StreamId master, IdRange ids, uint8 *lp)
{
	GROW(w->nodes, w->n, w->cap, 1);
	APPEND(w->nodes, w->n, w->cap) = (WeaveNode) {master, ids, lp};
	w->bytes += node_bytes(lp);
}

/* Deletes the entries that do not count, and narrows the ids to the rest.  False: none is left. */
static bool
cut_node(WeaveNode *node, IdRange ids)
{
	ids = ids_common(ids, node->ids);
	if (ids_are_empty(ids))
		return false;
	if (sid_cmp(node->master, ids.lo) < 0)
		(void) node_delete_below(node->lp, node->master, ids.lo);
	shelf_cut_row(node->lp, node->master, ids.hi);
	return node_bounds(node->lp, node->master, &node->ids.lo, &node->ids.hi);
}

static int
compare_nodes(const void *a, const void *b)
{
	return sid_cmp(((const WeaveNode *) a)->ids.lo, ((const WeaveNode *) b)->ids.lo);
}

static int
compare_strands(const void *a, const void *b)
{
	return sid_cmp(((const Strand *) a)->e.id, ((const Strand *) b)->e.id);
}

/* Adds a node with consecutive entries of another. */
static void
add_run(Weave *out, const Strand *first, const Strand *last)
{
	const WeaveNode *from = first->node;
	NodeIter	it;
	uint8	   *lp;

	node_iter(&it, from->lp, from->master, false, false);
	lp = palloc_extended((it.begin - it.node) + (last->e.end - first->e.at) + 1, MCXT_ALLOC_HUGE);
	node_begin_like(lp, from->lp);
	for (const Strand *s = first; s <= last; s++)
		node_take(lp, &s->e);
	weave_add(out, from->master, (IdRange) {first->e.id, last->e.id}, lp);
}

static void
add_runs(Weave *out, const WeaveNode *first, const WeaveNode *end)
{
	Size		cap = 64;
	Strand	   *all = palloc(cap * sizeof(Strand));
	Size		n = 0;

	for (const WeaveNode *node = first; node < end; node++)
	{
		NodeIter	it;
		NodeEntry	e;

		GROW(all, n, cap, node_live(node->lp));
		node_iter(&it, node->lp, node->master, false, false);
		while (node_next(&it, &e))
			APPEND(all, n, cap) = (Strand) {e, node};
	}
	qsort(all, n, sizeof(Strand), compare_strands);
	for (Size run = 0, i = 0; i < n; i++)
	{
		/* An entry is either in the stream or in one record of the ring. */
		StrmAssert(i == 0 || compare_strands(&all[i - 1], &all[i]) < 0);
		if (i + 1 < n && all[i + 1].node == all[i].node)
			continue;
		add_run(out, &all[run], &all[i]);
		run = i + 1;
	}
	pfree(all);
}

void
weave_order(Weave *w, IdRange ids)
{
	WeaveNode  *nodes = w->nodes;
	Weave		out = {0};
	int			n = 0;

	for (int i = 0; i < w->n; i++)
		if (cut_node(&nodes[i], ids))
			nodes[n++] = nodes[i];
	if (n > 1)
		qsort(nodes, n, sizeof(WeaveNode), compare_nodes);
	for (int i = 0, end; i < n; i = end)
	{
		StreamId	reach = nodes[i].ids.hi;

		for (end = i + 1; end < n && sid_cmp(nodes[end].ids.lo, reach) <= 0; end++)
			if (sid_cmp(nodes[end].ids.hi, reach) > 0)
				reach = nodes[end].ids.hi;
		if (end == i + 1)
			weave_add(&out, nodes[i].master, nodes[i].ids, nodes[i].lp);
		else
			add_runs(&out, nodes + i, nodes + end);
	}
	*w = out;
}
