/*
 * shelf_checks.h
 *	  Compares segment rows and tombstones with the model of test_shelf.c.
 */
#ifndef STREAM_SHELF_CHECKS_H
#define STREAM_SHELF_CHECKS_H

#include "shelf_disk.h"

/* The living entries from row to row are known without a look at the rows: by
 * what was put before them, less the marks between. */
static void
check_counts(const Model *m, const Disk *d)
{
	const Shelf *f = &m->s.shelf;

	for (size_t i = 0; i + 1 < d->nrows && sid_cmp(d->row[i + 1].master, f->saved) <= 0; i++)
	{
		StreamId	from = d->row[i].master;
		StreamId	to = d->row[i + 1].master;
		uint64_t	n = d->row[i + 1].before - d->row[i].before;
		Mark		mark;

		if (sid_cmp(from, f->trimmed) < 0)
			continue;
		while (shelf_mark_from(A(m), f, from, to, &mark) && sid_cmp(mark.first, to) < 0)
		{
			n -= mark.entries;
			from = mark.last;
			sid_next(&from);
		}
		CHECK_EQ(n, alive_between(m, d->row[i].master, to));
	}
}

/* Rows that are away fit the marks, and it shows if one is missing. */
static void
check_fits(const Model *m, const Disk *d)
{
	const Shelf *f = &m->s.shelf;
	const Row  *before = NULL;

	if (f->away_live == 0)
		return;
	for (size_t i = 0; i < d->nrows && sid_cmp(d->row[i].master, f->away) <= 0; i++)
	{
		const Row  *r = &d->row[i];
		StreamId	upto = f->away;
		uint64_t	behind = f->away_place;
		uint8_t    *lp;

		if (i + 1 < d->nrows && sid_cmp(d->row[i + 1].master, f->away) <= 0)
		{
			upto = d->row[i + 1].master;
			sid_prev(&upto);
			behind = d->row[i + 1].before;
		}
		lp = copy_of(r->lp);
		shelf_cut_row(lp, r->master, upto);
		CHECK(shelf_row_fits(A(m), f, lp, r->master, r->before, upto, behind));
		free(lp);
		if (model_upto(m, upto) > model_at(m, r->master))
			CHECK(!shelf_row_fits(A(m), f, before ? before->lp : NULL,
								  before ? before->master : STREAMID_MIN,
								  before ? before->before : behind, upto, behind));
		before = r;
	}
}

/* A reader that enters a row at any id gets exactly the live entries from there on. */
static void
check_row(const Model *m, const Row *row, StreamId from)
{
	uint8_t    *lp = copy_of(row->lp);
	NodeIter	it;
	NodeEntry	e;

	shelf_drop_removed(A(m), &m->s.shelf, lp, row->master, from);
	node_iter(&it, row->lp, row->master, false, false);
	while (node_next(&it, &e) && sid_cmp(e.id, m->s.shelf.saved) <= 0)
	{
		NodeEntry	read;

		CHECK_EQ(stream_remains(A(m), &m->s, e.id), model_has(m, e.id));
		if (sid_cmp(e.id, from) >= 0)
			CHECK_EQ(node_find(lp, row->master, e.id, &read) && !read.deleted, model_has(m, e.id));
	}
	free(lp);
}

/* A mark of no entries stands for none. */
static bool
is_mark(bool found, const Mark *got, Mark want)
{
	return found ? want.entries > 0 && memcmp(got, &want, sizeof(Mark)) == 0 : want.entries == 0;
}

/* Compares each search for tombstones and registrations with a walk over all of them. */
static void
check_searches(const Model *m, StreamId lo, StreamId hi)
{
	const Shelf *f = &m->s.shelf;
	StreamId	registered = STREAMID_MIN;
	Mark		from = {0};
	Mark		upto = {0};
	Mark		mark;
	uint64_t	marked = 0;

	for (const IdNode *n = idtree_above(A(m), &f->removed, STREAMID_MIN); n != NULL;
		 n = idtree_above(A(m), &f->removed, n->key))
	{
		bool		within = sid_cmp(n->key, lo) >= 0 && sid_cmp(n->key, hi) <= 0;

		if (!mark_is(n->value))
		{
			if (within && sid_is_zero(registered))
				registered = n->key;
			continue;
		}
		mark = (Mark) {n->key, n->key, 1};
		if (n->value != MARK_ONE)
		{
			mark.entries = n->value >> 4;
			n = idtree_above(A(m), &f->removed, n->key);
			mark.last = n->key;
		}
		CHECK_EQ(model_at(m, mark.first), model_upto(m, mark.last));
		if (within && from.entries == 0)
			from = mark;
		if (within && sid_cmp(mark.last, hi) <= 0)
			marked += mark.entries;
		if (sid_cmp(mark.first, lo) <= 0)
			upto = mark;
	}
	CHECK(is_mark(shelf_mark_from(A(m), f, lo, hi, &mark), &mark, from));
	CHECK(is_mark(shelf_mark_upto(A(m), f, lo, &mark), &mark, upto));
	if (sid_cmp(upto.last, lo) < 0)
		upto.entries = 0;
	CHECK(is_mark(shelf_mark_around(A(m), f, lo, &mark), &mark, upto));
	if (upto.entries > 0 && sid_cmp(upto.first, lo) < 0 && sid_next(&upto.last))
		CHECK(sid_cmp(shelf_past_mark(A(m), f, lo), upto.last) == 0);
	CHECK_EQ(shelf_marked(A(m), f, lo, hi), marked);
	if (!shelf_registered_from(A(m), f, &lo, hi))
		CHECK(sid_is_zero(registered));
	else
		CHECK(!sid_is_zero(registered) && sid_cmp(lo, registered) == 0);
}

/* Counts a few ascending ranges of the entries in memory with one walk. */
static void
check_count_walk(const Model *m)
{
	CountWalk	w = {.a = A(m), .s = &m->s};
	size_t		from = model_memory(m) + unit_below(m->s.length);

	for (size_t i = 0, to; i < 4 && (to = from + unit_below(3)) + 1 < m->count; i++)
	{
		StreamId	next = m->item[to + 1].id;
		StreamId	master;
		const StreamNode *node = stream_node_at(A(m), &m->s, m->item[from].id, false, &master);

		CHECK_EQ(count_range(&w, m->item[from].id, m->item[to].id), to - from + 1);
		if (sid_cmp(next, node->last) <= 0)
			CHECK(count_finds_more(&w, next));
		sid_prev(&next);
		CHECK(!count_finds_more(&w, next));
		from = to + unit_between(1, 2);
	}
}

static void
check_storage(const Model *m, const Disk *d)
{
	StreamId	from = edge_id(m, d);
	size_t		row = 0;

	while (row + 1 < d->nrows && sid_cmp(d->row[row + 1].master, from) <= 0)
		row++;
	if (row < d->nrows)
		check_row(m, &d->row[row], from);
	check_searches(m, from, edge_id(m, d));
	check_count_walk(m);
	check_counts(m, d);
	check_fits(m, d);
}

#endif							/* STREAM_SHELF_CHECKS_H */
