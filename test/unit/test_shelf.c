/*
 * test_shelf.c
 *	  Streams whose nodes go to a shelf: random lives with folds that commit or
 *	  fail, last ids set to less, and crashes, against an array of entries.  A group
 *	  of the stream reads them, in order or not, wherever they are.
 *
 * A trim and a deletion may stay open across any of this, and large transactions write their own
 * rows.  They keep the rules of command/trim.c, fold/marks.c and xact/large_save.c.
 */
#include "twin.h"
#include "unit.h"
#include "reload.h"
#include "shelf_checks.h"
#include "shelf_group.h"
#include "shelf_witness.h"

#define MEGABYTE	((size_t) 1024 * 1024)

/* --- open transactions --- */

/* A trim that is decided but not applied. */
static struct
{
	StreamId	bound;			/* 0-0: there is none */
	uint64_t	place;
	bool		in_memory;		/* it has no place, so its bound must not be evicted */
}			open_trim;

/* A deletion that is registered but not applied; 0-0: there is none. */
static StreamId open_deletion;

static void
end_trim(Model *m, Disk *d, bool commits)
{
	if (commits && !sid_is_zero(open_trim.bound))
		apply_trim(m, d, open_trim.bound, open_trim.place);
	memset(&open_trim, 0, sizeof(open_trim));
}

/* Decides a trim, and applies it now or leaves it open. */
static void
trim_to(Model *m, Disk *d, StreamId bound)
{
	const Shelf *f = &m->s.shelf;
	uint64_t	place = place_of(A(m), f, d, bound);

	if (f->incoming.entries > 0)
		return;
	if (!sid_is_zero(open_trim.bound) || model_at(m, bound) == 0 || unit_one_in(2))
	{
		apply_trim(m, d, bound, place);
		return;
	}
	open_trim.bound = bound;
	open_trim.place = place;
	open_trim.in_memory = sid_cmp(bound, f->away) > 0;
}

/* A trim or delete_acked may have removed the entry in the meantime. */
static void
end_deletion(Model *m, Disk *d, bool commits)
{
	if (model_has(m, open_deletion))
	{
		CHECK(shelf_registered(A(m), &m->s.shelf, open_deletion));
		if (commits)
			delete_at(m, d, model_at(m, open_deletion), 1);
	}
	else if (commits)
		CHECK(!stream_del(A(m), &m->s, open_deletion, STREAM_DEL_KEEPREF));
	if (shelf_registered(A(m), &m->s.shelf, open_deletion))
		idtree_remove_weighted(A(m), &m->s.shelf.removed, open_deletion);
	open_deletion = STREAMID_MIN;
}

static void
begin_deletion(Model *m)
{
	open_deletion = m->item[unit_below(m->count)].id;
	idtree_insert_weighted(A(m), &m->s.shelf.removed, open_deletion, ARENA_NORMAL)->value =
		NO_PART;
	model_raise_floor(m, open_deletion);
}

/* Replays a deletion that must change nothing: of an entry that is gone, or of records only. */
static void
delete_nothing(Model *m, StreamId id)
{
	const Shelf *f = &m->s.shelf;
	uint64_t	keys = f->removed.nkeys;
	int			flags = STREAM_DEL_KEEPREF;
	Mark		mark;

	if (model_has(m, id) || (shelf_is_away(f, id) && !shelf_mark_around(A(m), f, id, &mark)))
		flags |= STREAM_DEL_RECORDS;
	else
		delete_acked(A(m), &m->s, &id, 1);
	CHECK_EQ(stream_del_register(A(m), &m->s, id, flags, ARENA_NORMAL), ENG_OK);
	CHECK(!stream_del(A(m), &m->s, id, flags));
	CHECK_EQ(f->removed.nkeys, keys);
}

/* --- a life --- */

/* How many nodes in memory begin above `after` and up to `upto`. */
static size_t
nodes_beginning(const Model *m, StreamId after, StreamId upto)
{
	NodePos		pos = {.master = after};
	size_t		n = 0;

	while (node_seek(A(m), &m->s, RAX_GT, pos.master, &pos) && sid_cmp(pos.master, upto) <= 0)
		n++;
	return n;
}

/* Does it keep the rules of engine/stream.h? */
static bool
is_run(const Model *m, const Disk *d, const Mark *run)
{
	Mark		mark;

	for (size_t i = 0; i < d->nrows; i++)
		if (sid_cmp(d->row[i].master, run->first) > 0 && sid_cmp(d->row[i].master, run->last) <= 0)
			return false;

	/* large_write_rows divides the nodes anew, without the care that the server takes of runs. */
	return nodes_beginning(m, run->first, run->last) == 0 &&
		(m->s.shelf.incoming.entries == 0 || sid_cmp(run->last, m->s.shelf.saved) <= 0) &&
		!shelf_mark_from(A(m), &m->s.shelf, run->first, run->last, &mark) &&
		(sid_cmp(open_deletion, run->first) < 0 || sid_cmp(open_deletion, run->last) > 0) &&
		(sid_cmp(open_trim.bound, run->first) <= 0 || sid_cmp(open_trim.bound, run->last) > 0) &&
		(the_group(m) == NULL || !pending_any(A(m), &the_group(m)->pending, run->first, run->last));
}

/* Retention removes finished entries behind an unfinished one. */
static void
delete_run(Model *m, Disk *d)
{
	size_t		at = model_at(m, edge_id(m, d));
	size_t		n = unit_between(2, 5);
	Mark		run;
	Mark		miscounted;

	if (at + n > m->count)
		return;
	run = miscounted = (Mark) {m->item[at].id, m->item[at + n - 1].id, n};
	if (!is_run(m, d, &run))
		return;
	miscounted.entries = shelf_is_away(&m->s.shelf, run.first) ? m->s.shelf.away_live + 1 : n + 1;
	CHECK_EQ(stream_del_run(A(m), &m->s, &miscounted), ENG_CORRUPT);
	count_lag(m);
	apply_run(A(m), &m->s, &run);
	model_remove(m, at, n);
	model_raise_floor(m, run.last);
	log_change(m, d, DEL_RUN, run.first)->run = run;
	if (the_group(m) != NULL)
		check_gap_needed(m, run.first);
}

/* The oldest nodes leave memory.  The rows still tell what was in them. */
static void
leave(Model *m, const Disk *d)
{
	size_t		i = 0;
	StreamId	bound = unit_one_in(2) ? STREAMID_MAX : edge_id(m, d);
	uint32_t	most = (uint32_t) some_count(m, 10);
	uint64_t	nodes = m->s.nodes.nkeys;
	uint32_t	n;

	if (open_trim.in_memory && sid_cmp(open_trim.bound, bound) < 0)
		bound = open_trim.bound;
	n = shelf_leave(A(m), &m->s, bound, most);
	CHECK(n <= most && n == nodes - m->s.nodes.nkeys);
	if (n > 0)
		CHECK(sid_cmp(m->s.shelf.away, bound) < 0);
	if (n < most && sid_cmp(bound, m->s.shelf.saved) > 0)
		CHECK_EQ(stream_count(A(m), &m->s, STREAMID_MIN, m->s.shelf.saved), 0);
	else if (n < most)
		CHECK(nodes_beginning(m, STREAMID_MIN, bound) <= 1);
	check_header(m);
	for (size_t r = 0; r < d->nrows && sid_cmp(d->row[r].master, m->s.shelf.away) <= 0; r++)
	{
		uint8_t    *lp = copy_of(d->row[r].lp);
		NodeIter	it;
		NodeEntry	e;

		shelf_drop_removed(A(m), &m->s.shelf, lp, d->row[r].master, STREAMID_MIN);
		node_iter(&it, lp, d->row[r].master, false, false);
		while (node_next(&it, &e) && sid_cmp(e.id, m->s.shelf.away) <= 0)
			check_entry(&e, &m->item[i++]);
		free(lp);
	}
	CHECK_EQ(i, m->s.shelf.away_live);
}

static void
live_on(Model *m, Disk *d)
{
	for (int i = (int) unit_below(8); i > 0; i--)
	{
		if (unit_one_in(3))
			delete_at(m, d, model_at(m, edge_id(m, d)), unit_one_in(2) ? 1 : some_count(m, 10));
		else if (unit_one_in(12))
			leave(m, d);
		else if (unit_one_in(6))
			delete_run(m, d);
		else if (unit_one_in(12))
			delete_nothing(m, edge_id(m, d));
		else if (!sid_is_zero(open_trim.bound) && unit_one_in(6))
			end_trim(m, d, !unit_one_in(10));
		else if (unit_one_in(10))
		{
			end_deletion(m, d, !unit_one_in(4));
			if (m->count > 0)
				begin_deletion(m);
		}
		else if (m->count > 0 && unit_one_in(4))
			finish_entries(m, d);
		else if (m->count > 0 && unit_one_in(6))
			trim_to(m, d, m->item[unit_below(m->count / 3 + 1)].id);
		else if (unit_one_in(12))
			trim_to(m, d, edge_id(m, d));	/* others may come below it */
		else if (unit_one_in(4))
			work_with_group(m, d);
		else
			add_chunk(m, d, some_count(m, 20));
		check_header(m);
		check_witness(m);
		check_lag(m);
		check_needed(m);
	}
}

/* Join marks between which nothing is alive and no row begins. */
static void
join_marks(Model *m, const Disk *d)
{
	Shelf	   *f = &m->s.shelf;
	StreamId	from = f->trimmed;
	Mark		one;
	Mark		next;

	while (shelf_mark_from(A(m), f, from, STREAMID_MAX, &one))
	{
		StreamId	past = one.last;
		size_t		at = model_at(m, one.last);
		bool		apart = false;

		if (!sid_next(&past) || !shelf_mark_from(A(m), f, past, STREAMID_MAX, &next))
			break;
		from = next.first;
		if (at < m->count && sid_cmp(m->item[at].id, next.first) < 0)
			continue;
		for (size_t i = 0; i < d->nrows; i++)
			apart = apart || (sid_cmp(d->row[i].master, one.first) > 0 && sid_cmp(d->row[i].master, next.last) <= 0);
		if (apart || sid_cmp(one.first, open_trim.bound) < 0 || unit_one_in(8))
			continue;
		/* No tombstone may span the end of the evicted ids, now or after an eviction. */
		apart = nodes_beginning(m, one.first, next.last) > 0 ||
			(sid_cmp(one.first, f->away) > 0) != (sid_cmp(next.last, f->away) > 0);
		CHECK_EQ(shelf_join(A(m), &m->s, &one, &next), !apart);
		if (!apart)
			from = one.first;
		check_header(m);
	}
}

/* Deletes the entries just below a boundary, merges their tombstones, and may trim among them. */
static void
delete_and_merge(Model *m, Disk *d)
{
	size_t		to = model_upto(m, unit_one_in(2) ? m->s.shelf.away : edge_id(m, d));
	size_t		n = unit_between(2, 5);
	StreamId	among;

	if (to < n)
		return;
	among = m->item[to - unit_between(1, n)].id;
	delete_at(m, d, to - n, n);
	join_marks(m, d);
	if (unit_one_in(2))
		trim_to(m, d, among);
}

/* The next node to save: the first unsaved one, if it is below the bound and may be closed. */
static const StreamNode *
next_to_save(const Model *m, StreamId bound, bool tail, StreamId *master)
{
	const Stream *s = &m->s;
	const StreamNode *n = shelf_next(A(m), s, bound, tail, master);
	NodePos		pos;

	if (!node_seek(A(m), s, RAX_GT, shelf_upto(&s->shelf), &pos) ||
		sid_cmp(pos.n->last, bound) >= 0)
		CHECK(n == NULL);
	else if (tail || !stream_is_last_node(A(m), s, pos.master))
		CHECK(n == pos.n);
	else
		CHECK_EQ(n == NULL, stream_node_fits(s, lp_bytes(pos.n->lp), pos.n->live + pos.n->dead,
											 NODE_ENTRY_MIN, 1));
	return n;
}

static void
check_committed(const Shelf *f, const Shelf *written)
{
	CHECK(!f->cut && sid_is_zero(f->saving));
	CHECK_EQ(f->put, written->put);
	CHECK_EQ(f->put_bytes, written->put_bytes);
	CHECK_EQ(f->edition, written->edition);
}

static void
fold(Model *m, Disk *d, bool commits)
{
	Shelf	   *f = &m->s.shelf;
	Shelf		written = *f;
	Disk		new = {0};
	StreamId	bound = unit_one_in(3) ? some_id(m) : STREAMID_MAX;
	StreamId	master;
	const StreamNode *n;
	Mark		mark;

	written.edition += f->cut;
	/* no higher than what a transaction may still add */
	shelf_trim(A(m), f, m->count > 0 && !unit_one_in(3) ? m->item[0].id : STREAMID_MIN);
	while (shelf_drop_obsolete(A(m), f, STREAMID_MAX))
		check_header(m);
	if (shelf_mark_from(A(m), f, STREAMID_MIN, STREAMID_MAX, &mark))
		CHECK(sid_cmp(mark.last, f->trimmed) >= 0);
	check_header(m);
	while ((n = next_to_save(m, bound, unit_one_in(2), &master)) != NULL && !unit_one_in(20))
	{
		CHECK(sid_cmp(n->last, bound) < 0);
		row_add(&new, master, written.put, n->lp);
		if (node_dead(n->lp) > 0)
			node_compact(new.row[new.nrows - 1].lp);
		shelf_copied(&m->s, n, written.put);
		written.put += n->live;
		written.put_bytes += lp_bytes(n->lp);
		if (unit_one_in(4))
			live_on(m, d);
	}
	new.state = state_of(A(m), &m->s, &written, &new.size);
	if (commits && unit_one_in(2))
		drop_dead_rows(m, d);
	if (unit_one_in(2))
		live_on(m, d);
	if (commits)
	{
		disk_commit(d, f, &new);
		shelf_commit(f, &written);
		check_committed(f, &written);
	}
	else
		shelf_abort(A(m), f);
	disk_free(&new);
	check_header(m);
}

/* The entries of a large transaction: ascending chunks, with committed entries between them. */
typedef struct Large
{
	Chunk		chunk[4];
	size_t		nchunks;
	uint64_t	entries;
	StreamId	last;
} Large;

static void
large_append(Model *m, Large *l)
{
	Chunk	   *c = &l->chunk[l->nchunks];

	if (!chunk_anywhere(m, c, some_count(m, 20)))
		return;
	l->nchunks++;
	l->entries += c->count;
	l->last = c->item[c->count - 1].id;
	model_raise_floor(m, l->last);
}

/* Writes the transaction's entries and the unsaved nodes among them as rows, in id order. */
static void
large_write_rows(Model *m, const Large *l, Disk *new, Shelf *written)
{
	Shelf	   *f = &m->s.shelf;
	Item	   *items = malloc((m->count + l->entries) * sizeof(Item));
	size_t		n = 0;
	const StreamNode *node;
	StreamId	master;

	while ((node = next_to_save(m, STREAMID_MAX, true, &master)) && sid_cmp(master, l->last) <= 0)
		shelf_copied(&m->s, node, 0);
	if (sid_cmp(f->saving, l->last) < 0)
		f->saving = l->last;
	for (size_t i = model_upto(m, f->saved); i < model_upto(m, f->saving); i++)
		items[n++] = m->item[i];
	for (const Chunk *c = l->chunk; c < l->chunk + l->nchunks; n += c->count, c++)
		memcpy(items + n, c->item, c->count * sizeof(Item));
	qsort(items, n, sizeof(Item), sid_sort_cmp);
	for (size_t i = 0; i < n;)
	{
		Chunk		row = {0};

		while (i < n && chunk_push(m, &row, items[i].id, copy_of(items[i].fields)))
			i++;
		row_add(new, row.first, written->put, row.lp);
		f->incoming.put = written->put += row.count;
		f->incoming.put_bytes = written->put_bytes += lp_bytes(row.lp);
		chunk_free(&row);
	}
	free(items);
}

static void
large_commit(Model *m, Disk *d, Large *l, Disk *new)
{
	StreamGroup *g = the_group(m);
	Shelf		after = shelf_with_incoming(A(m), &m->s);

	/* A group keeps its lag if it is owed all of the entries. */
	count_lag(m);
	for (Chunk *c = l->chunk; c < l->chunk + l->nchunks; c++)
	{
		for (size_t i = 0; g != NULL && i < c->count; i++)
			g->uncounted |= !group_owes(A(m), g, c->item[i].id);
		chunk_done(m, c);
	}
	new->state = state_of(A(m), &m->s, &after, &new->size);
	disk_commit(d, &m->s.shelf, new);
	stream_add_incoming(A(m), &m->s);
}

/* Others go on deleting, delivering and evicting while a large transaction writes its rows. */
static void
large_transaction(Model *m, Disk *d, bool commits)
{
	Shelf	   *f = &m->s.shelf;
	Shelf		written = *f;
	Large		l = {0};
	Disk		new = {0};

	if (open_trim.in_memory)
		end_trim(m, d, true);
	for (int i = (int) unit_between(1, 4); i > 0; i--)
		large_append(m, &l);
	if (l.nchunks == 0)
		return;
	written.edition += f->cut;
	f->incoming = (Incoming) {.entries = l.entries, .first = l.chunk[0].first};
	if (sid_cmp(f->incoming.first, f->trimmed) < 0)
		f->trimmed = f->incoming.first;
	live_on(m, d);
	large_write_rows(m, &l, &new, &written);
	live_on(m, d);
	if (commits)
	{
		large_commit(m, d, &l, &new);
		check_committed(f, &written);
	}
	else
	{
		shelf_abort(A(m), f);
		for (size_t i = 0; i < l.nchunks; i++)
			chunk_free(&l.chunk[i]);
	}
	CHECK_EQ(f->incoming.entries, 0);
	disk_free(&new);
}

/* Entries that the stream has may be added again: the model's are its own. */
static void
lower_last(Model *m, Disk *d)
{
	StreamId	before = m->last;
	StreamHeader h;

	end_trim(m, d, true);
	end_deletion(m, d, true);
	stream_get_header(&m->s, &h);
	h.last_id = m->count > 0 ? m->item[m->count - 1].id : STREAMID_MIN;
	for (int i = (int) unit_below(3); i > 0 && sid_cmp(h.last_id, m->last) < 0; i--)
		sid_next(&h.last_id);
	if (sid_cmp(h.last_id, m->last) > 0)
		h.last_id = m->last;
	if (sid_cmp(h.max_deleted_id, h.last_id) > 0)
		h.max_deleted_id = h.last_id;
	stream_set_header(A(m), &m->s, &h);
	m->last = m->floor = h.last_id; /* new ids are above it */
	m->max_deleted = h.max_deleted_id;
	log_change(m, d, HEADER, h.last_id)->header = h;

	/* As xsetid does, so that no id is used again below the cursor. */
	if (sid_cmp(h.last_id, before) < 0 && the_group(m) != NULL &&
		sid_cmp(the_group(m)->cursor, h.last_id) > 0)
	{
		Gop			back = {
			.kind = GOP_SETID, .flags = GOP_KEEP, .pos = h.last_id, .entries_read = -1
		};

		count_lag(m);
		group_op(m, d, &back, NULL, NULL);
	}
	check_header(m);
}

/* The server stops.  What is on disk gives the same stream, which takes the
 * place of ours. */
static void
crash(Model *m, Disk *d)
{
	uint64_t	added = m->s.entries_added;

	end_trim(m, d, false);
	end_deletion(m, d, false);
	stream_destroy(A(m), &m->s);
	stream_init(&m->s, d->limits.node_max_bytes, d->limits.node_max_entries);
	if (d->state != NULL)
		CHECK_EQ(state_read(A(m), &m->s, d->state, d->size, ARENA_NORMAL), ENG_OK);
	CHECK_SOUND(stream_check(A(m), &m->s));
	witness_from(m);
	replay(A(m), &m->s, d);
	/* Unlike the server's, this replay counts no lags, so it cannot tell what was missed. */
	if (the_group(m) != NULL)
	{
		if (the_group(m)->misses)
			count_lag(m);
		missed = the_group(m)->missed;
	}
	check_lag(m);
	CHECK_EQ(m->s.entries_added, added);
	check_header(m);
	check_entries(m);
}

/* With few entries, tiny nodes and dense ids, boundaries coincide all the time. */
static void
life(bool tiny)
{
	static const uint64_t steps[] = {1, 2, 100};
	Model		m;
	Disk		d = {0};

	model_open(&m, (tiny ? 4 : 64) * MEGABYTE, unit_one_in(2) ? 4096 : 400,
			   (uint32_t) unit_between(2, tiny ? 6 : 30));
	m.step = steps[unit_below(tiny ? 2 : 3)];
	m.schemas = tiny ? 1 : (unsigned) unit_between(1, 3);
	m.most = !tiny && unit_one_in(10) ? 30000 : 20;
	missed = 0;
	witness_from(&m);
	stream_get_header(&m.s, &d.limits);
	for (int i = 0; i < 200; i++)
	{
		switch (unit_below(20))
		{
			case 0:
			case 1:
				fold(&m, &d, !unit_one_in(3));
				break;
			case 10:
				large_transaction(&m, &d, !unit_one_in(3));
				break;
			case 11:
				delete_and_merge(&m, &d);
				break;
			case 2:
				join_marks(&m, &d);
				break;
			case 3:
				/* what is newest goes, then the last id */
				for (int k = (int) unit_below(unit_one_in(tiny ? 20 : 3) ? 100 : tiny ? 4 : 10);
					 k > 0 && m.count > 0; k--)
					delete_at(&m, &d, m.count - 1, 1);
				if (unit_one_in(2))
					join_marks(&m, &d);
				lower_last(&m, &d);
				break;
			case 4:
				crash(&m, &d);
				break;
			case 5:
				live_on(&m, &d);
				break;
			case 7:
			case 8:
				leave(&m, &d);
				break;
			case 9:
				for (int k = (int) unit_below(10); k > 0; k--)
					work_with_group(&m, &d);
				break;
			case 6:
				twin_flip(&m.t);
				break;
			default:
				add_chunk(&m, &d, some_count(&m, 30));
				break;
		}
		check_header(&m);
		check_witness(&m);
		check_lag(&m);
		check_needed(&m);
		check_reads(&m);
		check_owed(&m);
		check_storage(&m, &d);
	}
	check_entries(&m);
	end_trim(&m, &d, false);
	end_deletion(&m, &d, false);
	disk_free(&d);
	model_close(&m);
}

int
main(void)
{
	unit_begin("shelf");
	for (int i = unit_scale(300); i > 0; i--)
		life(true);
	for (int i = unit_scale(50); i > 0; i--)
		life(false);
	return unit_end();
}
