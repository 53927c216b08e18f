/*
 * entries.c
 *	  Lists of ids, the entries that they name, and their fields.
 */
#include "postgres.h"

#include "api/entries.h"

IdsArg
sorted_ids(const StreamIds *list)
{
	IdsArg		a = {0};

	if (list == NULL)
		return a;
	a.ids = palloc_extended(Max(1, list->count) * sizeof(StreamId), MCXT_ALLOC_HUGE);
	memcpy(a.ids, list->ids, list->count * sizeof(StreamId));
	a.n = strm_sort_ids(a.ids, list->count);
	return a;
}

/* An id as it was given. */
typedef struct PlacedId
{
	StreamId	id;
	int			place;
	int			round;
} PlacedId;

static int
placed_cmp(const void *a, const void *b)
{
	const PlacedId *x = a;
	const PlacedId *y = b;
	int			c = x->round != y->round ? x->round - y->round : sid_cmp(x->id, y->id);

	return c != 0 ? c : x->place - y->place;
}

/* The next ones that are in order are a round. */
static void
find_round(IdRounds *r)
{
	r->n = r->left > 0;
	while (r->n < r->left && sid_cmp(r->ids[r->n - 1], r->ids[r->n]) < 0)
		r->n++;
	r->left -= r->n;
}

IdRounds
id_rounds(const StreamIds *list)
{
	PlacedId   *all;
	IdRounds	r = {0};

	if (list == NULL)
		return r;
	r.left = r.ngiven = (int) list->count;
	all = palloc_extended((r.ngiven + (Size) 1) * sizeof(PlacedId), MCXT_ALLOC_HUGE);
	r.ids = palloc_extended((r.ngiven + (Size) 1) * sizeof(StreamId), MCXT_ALLOC_HUGE);
	r.place = palloc_extended((r.ngiven + (Size) 1) * sizeof(int), MCXT_ALLOC_HUGE);
	for (int i = 0; i < r.ngiven; i++)
		all[i] = (PlacedId) {list->ids[i], i, 0};
	qsort(all, r.ngiven, sizeof(PlacedId), placed_cmp);
	for (int i = 1; i < r.ngiven; i++)
		if (sid_cmp(all[i].id, all[i - 1].id) == 0)
			all[i].round = all[i - 1].round + 1;
	qsort(all, r.ngiven, sizeof(PlacedId), placed_cmp);
	for (int i = 0; i < r.ngiven; i++)
	{
		r.ids[i] = all[i].id;
		r.place[i] = all[i].place;
	}
	pfree(all);
	find_round(&r);
	return r;
}

bool
next_round(IdRounds *r)
{
	r->ids += r->n;
	r->place += r->n;
	find_round(r);
	return r->n > 0;
}

/* Results of ids of which nothing is known: -1 each. */
int32 *
no_results(int n)
{
	int32	   *results = palloc_extended((n + (Size) 1) * sizeof(int32), MCXT_ALLOC_HUGE);

	for (int i = 0; i < n; i++)
		results[i] = -1;
	return results;
}

/* --- entries of ids --- */

const NodeEntry *
finder_get(EntryFinder *f, StreamId id, StreamId hi, int64 want)
{
	bool		ahead = f->reader != NULL && sid_cmp(f->at, id) <= 0 && sid_cmp(id, f->hi) <= 0;

	if (!ahead)
	{
		finder_end(f);
		f->reader = reader_open(f->t, id, hi, false, want);
		f->hi = hi;
		f->has = reader_next(f->reader, &f->e);
	}
	else if (f->has && sid_cmp(f->e.id, id) < 0)
		f->has = reader_next_from(f->reader, id, &f->e);
	f->at = id;
	return f->has && sid_cmp(f->e.id, id) == 0 ? &f->e : NULL;
}

void
finder_end(EntryFinder *f)
{
	if (f->reader != NULL)
		reader_close(f->reader);
	f->reader = NULL;
}

void
given_walk(GivenWalk *w, Target *t, const GivenList *list)
{
	*w = (GivenWalk) {.list = list, .finder = {.t = t}};
}

bool
given_next(GivenWalk *w, const Given **g, const NodeEntry **e)
{
	const Given *item = w->list->item;

	if (w->next >= w->list->n)
	{
		finder_end(&w->finder);
		return false;
	}
	if (w->next >= w->run_end)
		for (w->run_end = w->next + 1;
			 w->run_end < w->list->n && sid_cmp(item[w->run_end - 1].id, item[w->run_end].id) < 0;)
			w->run_end++;
	*g = &item[w->next];
	*e = (*g)->gone ? NULL : finder_get(&w->finder, (*g)->id, item[w->run_end - 1].id,
										w->run_end - w->next);
	w->next++;
	return true;
}

/* --- fields --- */

Datum
fields_buf_put(FieldsBuf *b, const NodeEntry *e)
{
	Size		size = VARHDRSZ + node_fields_size(e);

	if (size > b->cap)
	{
		if (b->buf != NULL)
			pfree(b->buf);
		b->buf = NULL;
		b->cap = 0;
		GROW(b->buf, 0, b->cap, Max(size, 1024));
	}
	SET_VARSIZE(b->buf, size);
	node_fields_write(e, (uint8 *) VARDATA(b->buf));
	return PointerGetDatum(b->buf);
}

StreamFields *
entry_fields(const NodeEntry *e)
{
	StreamFields *f = streamfields_alloc(node_fields_size(e));

	node_fields_write(e, (uint8 *) streamfields_lp(f));
	return f;
}
