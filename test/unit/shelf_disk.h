/*
 * shelf_disk.h
 *	  What the stream of test_shelf.c has on disk: segment rows, a state and a journal.
 */
#ifndef STREAM_SHELF_DISK_H
#define STREAM_SHELF_DISK_H

#include "stream_model.h"
#include "group.h"
#include "stream_int.h"

/* A change, as the journal has it. */
typedef enum Change
{
	ADD, DEL, DEL_RUN, DEL_ACKED, TRIM, HEADER, GROUP_OP
} Change;

typedef struct Logged
{
	Change		change;
	StreamId	id;
	uint8_t    *lp;				/* GROUP_OP: the bytes of the operation */
	size_t		size;
	StreamHeader header;
	Mark		run;
	int			flags;			/* DEL, TRIM: STREAM_DEL_ flags */
} Logged;

/* A row of the shelf. */
typedef struct Row
{
	StreamId	master;
	uint64_t	before;
	uint8_t    *lp;
} Row;

/* What is on disk. */
typedef struct Disk
{
	Row		   *row;
	size_t		nrows;
	uint8_t    *state;			/* NULL: none was written */
	size_t		size;
	Logged	   *log;			/* number i + 1 is at i */
	size_t		nlog;
	StreamHeader limits;		/* the stream was made with */
} Disk;

/* How many entries were put on the shelf below the id, if that is evicted. */
static uint64_t
place_of(const Arena *a, const Shelf *f, const Disk *d, StreamId id)
{
	size_t		i = 0;
	uint64_t	n = 0;
	uint64_t	next = f->put;
	StreamId	before = f->saved;
	NodeIter	it;
	NodeEntry	e = {0};

	if (!shelf_is_away(f, id))
		return 0;				/* as in away_trim_place */
	id = shelf_past_mark(a, f, id);
	while (i < d->nrows && sid_cmp(d->row[i].master, f->saved) <= 0 &&
		   sid_cmp(d->row[i].master, id) <= 0)
		i++;
	if (i > 0)
	{
		node_iter(&it, d->row[i - 1].lp, d->row[i - 1].master, false, false);
		while (node_next(&it, &e) && sid_cmp(e.id, id) < 0)
			n++;
		if (sid_cmp(e.id, id) >= 0)
			return d->row[i - 1].before + n;
	}
	/* between two rows: what was put there is marked */
	if (i < d->nrows && sid_cmp(d->row[i].master, f->saved) <= 0)
	{
		next = d->row[i].before;
		before = d->row[i].master;
		sid_prev(&before);
	}
	return next - shelf_marked(a, f, id, before);
}

/* --- the journal --- */

static Logged *
log_change(Model *m, Disk *d, Change change, StreamId id)
{
	if ((d->nlog & (d->nlog - 1)) == 0)
		d->log = realloc(d->log, (2 * d->nlog + 1) * sizeof(Logged));
	d->log[d->nlog] = (Logged) {.change = change, .id = id};
	m->s.applied = d->nlog + 1;
	return &d->log[d->nlog++];
}

static uint8_t *
copy_of(const uint8_t *lp)
{
	return memcpy(malloc(lp_bytes(lp)), lp, lp_bytes(lp));
}

static void
add_chunk(Model *m, Disk *d, size_t most)
{
	Chunk		c;
	uint8_t    *lp;

	if (!chunk_anywhere(m, &c, most))
		return;
	lp = copy_of(c.lp);
	CHECK_EQ(chunk_add(m, &c, chunk_is_long(&c)), ENG_OK);
	log_change(m, d, ADD, c.first)->lp = lp;
}

static void
apply_gop(Arena *a, Stream *s, const uint8_t *bytes, size_t size)
{
	Gop			op;

	CHECK_EQ(gop_read(&op, bytes, size), size);
	CHECK_EQ(gop_apply(a, s, &op, ARENA_NORMAL), ENG_OK);
}

/* What delete_acked does once the ids are acknowledged. */
static void
delete_acked(Arena *a, Stream *s, const StreamId *ids, uint32_t n)
{
	ArenaCharge charge = {0};

	rax_charge(&charge, 16, n);
	CHECK(arena_charge(a, &charge, ARENA_NORMAL));
	CHECK_EQ(stream_del_unreferenced(a, s, ids, n), ENG_OK);
	arena_uncharge(a, &charge);
}

static void
apply_run(Arena *a, Stream *s, const Mark *run)
{
	CHECK_EQ(stream_del_register(a, s, run->first, STREAM_DEL_FIRST, ARENA_NORMAL), ENG_OK);
	CHECK_EQ(stream_del_register(a, s, run->last, STREAM_DEL_LAST, ARENA_NORMAL), ENG_OK);
	CHECK_EQ(stream_del_run(a, s, run), ENG_OK);
}

static void
replay(Arena *a, Stream *s, const Disk *d)
{
	for (size_t i = s->applied; i < d->nlog; i++)
	{
		const Logged *l = &d->log[i];

		switch (l->change)
		{
			case ADD:
				{
					EngHandle	h = stream_prepare_node(a, l->lp, l->id, ARENA_NORMAL);

					CHECK_EQ(stream_add_chunk(a, s, l->id, l->lp, h, ARENA_NORMAL), ENG_OK);
				}
				break;
			case DEL:
				CHECK_EQ(stream_del_register(a, s, l->id, 0, ARENA_NORMAL), ENG_OK);
				CHECK(stream_del(a, s, l->id, l->flags));
				break;
			case DEL_RUN:
				apply_run(a, s, &l->run);
				break;
			case DEL_ACKED:
				delete_acked(a, s, &l->id, 1);
				break;
			case TRIM:
				(void) stream_trim(a, s, l->id, place_of(a, &s->shelf, d, l->id), l->flags != 0);
				break;
			case HEADER:
				stream_set_header(a, s, &l->header);
				break;
			case GROUP_OP:
				apply_gop(a, s, l->lp, l->size);
				break;
		}
		s->applied = i + 1;
	}
}

/* --- the tables --- */

static void
row_free(Disk *d, size_t at)
{
	free(d->row[at].lp);
	memmove(d->row + at, d->row + at + 1, (d->nrows - at - 1) * sizeof(Row));
	d->nrows--;
}

static void
row_add(Disk *d, StreamId master, uint64_t before, const uint8_t *lp)
{
	Row		   *row;

	d->row = realloc(d->row, (d->nrows + 1) * sizeof(Row));
	row = &d->row[d->nrows++];
	*row = (Row) {master, before, copy_of(lp)};
}

/* The last id was lowered: rows above the saved id go, one across it is cut. */
static void
cut_rows(Disk *d, StreamId saved)
{
	for (size_t i = d->nrows; i-- > 0;)
	{
		StreamId	past = saved;

		if (!sid_next(&past))
			return;
		if (sid_cmp(d->row[i].master, saved) > 0)
			row_free(d, i);
		else if (node_delete_range(d->row[i].lp, d->row[i].master, past, STREAMID_MAX) > 0)
		{
			if (node_live(d->row[i].lp) > 0)
				node_compact(d->row[i].lp);
			else
				row_free(d, i);
		}
	}
}

/* How many living entries lie in lo <= id < hi. */
static uint64_t
alive_between(const Model *m, StreamId lo, StreamId hi)
{
	return model_at(m, hi) - model_at(m, lo);
}

/* Rows with nothing alive in them go. */
static void
drop_dead_rows(const Model *m, Disk *d)
{
	for (size_t i = d->nrows; i-- > 0;)
	{
		StreamId	past = node_last(d->row[i].lp, d->row[i].master);

		if (sid_next(&past) && alive_between(m, d->row[i].master, past) == 0)
			row_free(d, i);
	}
}

static void
disk_free(Disk *d)
{
	while (d->nrows > 0)
		row_free(d, d->nrows - 1);
	free(d->row);
	free(d->state);
	for (size_t i = 0; i < d->nlog; i++)
		free(d->log[i].lp);
	free(d->log);
}

/* Commits the rows and the state that a checkpoint has written to `new`. */
static void
disk_commit(Disk *d, const Shelf *f, Disk *new)
{
	if (f->cut)
		cut_rows(d, f->saved);
	for (size_t i = 0; i < new->nrows; i++)
		row_add(d, new->row[i].master, new->row[i].before, new->row[i].lp);
	free(d->state);
	d->state = new->state;
	d->size = new->size;
	new->state = NULL;
}

/* An id at or next to a boundary: of an entry, a row, a tombstone, or what is evicted or saved. */
static StreamId
edge_id(const Model *m, const Disk *d)
{
	const Shelf *f = &m->s.shelf;
	StreamId	ids[] = {f->trimmed, f->away, f->saved, some_id(m), some_id(m)};
	StreamId	id = ids[unit_below(5)];
	const IdNode *key;

	if (d->nrows > 0 && unit_one_in(4))
		id = d->row[unit_below(d->nrows)].master;
	key = (unit_one_in(2) ? idtree_upto : idtree_above) (A(m), &f->removed, id);
	if (key != NULL && unit_one_in(2))
		id = key->key;
	if (unit_one_in(3))
		(void) (unit_one_in(2) ? sid_next(&id) : sid_prev(&id));
	return id;
}

#endif							/* STREAM_SHELF_DISK_H */
