/*
 * shelf_group.h
 *	  The group of test_shelf.c, and the deletions and trims that change its counts.
 */
#ifndef STREAM_SHELF_GROUP_H
#define STREAM_SHELF_GROUP_H

#include "shelf_disk.h"
#include "expiry.h"

/* What the group's `missed` must be whenever its lag is counted. */
static uint64_t missed;

static void
group_op(Model *m, Disk *d, Gop *op, const GopRun *runs, const GopRecord *records)
{
	uint8_t    *bytes;
	size_t		size;
	Logged	   *l;

	op->group = "g";
	op->group_len = 1;
	size = gop_size(op);
	bytes = malloc(size);
	CHECK_EQ(gop_write(op, runs, records, bytes), size);
	apply_gop(A(m), &m->s, bytes, size);
	l = log_change(m, d, GROUP_OP, STREAMID_MIN);
	l->lp = bytes;
	l->size = size;
}

static StreamGroup *
the_group(const Model *m)
{
	return group_find(A(m), &m->s, "g", 1);
}

static PendingWalk
all_pending(const Model *m)
{
	static const PendingFilter all = {0, true, true, UINT64_MAX, UINT64_MAX};
	PendingWalk w;

	pending_walk(&w, A(m), &the_group(m)->pending, &all, STREAMID_MIN);
	return w;
}

/* How many of the items from..to-1 the group has yet to deliver. */
static uint64_t
owed_among(const Model *m, size_t from, size_t to)
{
	const StreamGroup *g = the_group(m);
	uint64_t	n = 0;

	for (size_t i = from; i < to; i++)
		n += sid_cmp(m->item[i].id, g->cursor) > 0 || idset_has(A(m), &g->gaps, m->item[i].id);
	return n;
}

static void
count_lag(const Model *m)
{
	StreamGroup *g = the_group(m);

	if (g != NULL && g->uncounted)
		group_set_lag(&m->s, g, owed_among(m, 0, m->count));
}

/* The exact part must stay so even while the lag is uncounted. */
static void
check_exact_lag(const Model *m, StreamGroup *g)
{
	StreamId	from;
	uint64_t	exact = group_exact_lag(&m->s, g, &from);
	bool		any = sid_next(&from);

	CHECK_EQ(exact, any ? owed_among(m, model_at(m, from), m->count) : 0);
	from = some_id(m);
	if ((!any || unit_one_in(10)) && sid_cmp(from, g->cursor) <= 0)
		group_set_exact_lag(&m->s, g, from, owed_among(m, model_at(m, from), m->count));
}

/* An uncounted lag often stays so for several steps, as it does while nobody looks. */
static void
check_lag(const Model *m)
{
	StreamGroup *g = the_group(m);

	if (g != NULL)
		check_exact_lag(m, g);
	if (g == NULL || (g->uncounted && !unit_one_in(4)))
		return;
	count_lag(m);
	CHECK_EQ(group_lag(&m->s, g), owed_among(m, 0, m->count));
	CHECK_EQ(g->missed, missed);
}

/* Asks about a random range of ids what the group owes and references. */
static void
check_owed(const Model *m)
{
	const StreamGroup *g = the_group(m);
	StreamId	lo = some_id(m);
	StreamId	hi = some_id(m);
	size_t		from = model_at(m, lo);
	size_t		in_memory = from > model_memory(m) ? from : model_memory(m);
	StreamId	ids[3];
	StreamId	unreferenced[3];
	uint32_t	n = 0;
	uint32_t	kept = 0;
	uint64_t	both = 0;
	PendingRecord r;

	if (g == NULL)
		return;
	CHECK_EQ(group_undelivered(A(m), &m->s, g, lo, hi),
			 owed_among(m, in_memory, model_upto(m, hi)));
	for (size_t i = from; i < m->count && n < 3; i++)
	{
		ids[n++] = m->item[i].id;
		if (owed_among(m, i, i + 1) == 0 && !pending_get(A(m), &g->pending, m->item[i].id, &r))
			unreferenced[kept++] = m->item[i].id;
	}
	if (CHECK_EQ(stream_keep_unreferenced(A(m), &m->s, ids, n), kept))
		CHECK_MEM(ids, unreferenced, kept * sizeof(StreamId));

	/* An evicted id without a tombstone passes for live, even if KEEPREF has deleted it. */
	for (PendingWalk w = all_pending(m); pending_walk_next(&w, &r);)
		both += group_owes(A(m), g, r.id) && stream_remains(A(m), &m->s, r.id);
	CHECK_EQ(group_pending_in_lag(A(m), &m->s, g), both);
	if (group_owes_next(A(m), g, lo, &lo, &hi))
		CHECK(group_owes(A(m), g, lo) && group_owes(A(m), g, hi));
}

/* ACKED retention stops at the oldest entry that the group owes, in memory or evicted. */
static void
check_needed(const Model *m)
{
	const StreamGroup *g = the_group(m);
	size_t		trimmed = model_at(m, stream_first_needed(A(m), &m->s, STREAMID_MAX).any);

	for (size_t i = 0; g != NULL && i < trimmed; i++)
		CHECK(!group_owes(A(m), g, m->item[i].id));
}

/* Deliver some of what follows an entry, to the first that the group does not owe. */
static void
deliver(Model *m, Disk *d)
{
	static GopRun runs[3];
	static GopRecord records[90];
	Gop			op = {
		.kind = GOP_DELIVER, .flags = unit_one_in(3) ? GOP_NOACK : 0, .has_consumer = true,
		.consumer = "c", .consumer_len = 1, .time = 1
	};
	size_t		at = unit_one_in(2) ? 0 : unit_below(m->count + 1);

	if (unit_one_in(5))
		op = (Gop) {.kind = GOP_DELIVER, .flags = GOP_DEAD | GOP_NOACK | GOP_SKIP};
	while (op.nruns < 3 && at < m->count)
	{
		GopRun	   *r = &runs[op.nruns];

		while (at < m->count && !group_owes(A(m), the_group(m), m->item[at].id))
			at++;
		if (at == m->count)
			break;
		*r = (GopRun) {.after = m->item[at].id};
		sid_prev(&r->after);
		for (size_t n = some_count(m, 30); n > 0 && at < m->count; n--, at++)
		{
			if (!group_owes(A(m), the_group(m), m->item[at].id))
				break;
			r->last = m->item[at].id;
			r->n++;
			records[op.nrecords++] = (GopRecord) {r->last, 1, 0};
		}
		op.nruns++;
		at += some_count(m, 10) - 1;
	}
	if (op.nruns > 0)
		group_op(m, d, &op, runs, records);
}

/* Acknowledge and delete some entries, usually the oldest.  Those leave no tombstones. */
static void
finish_entries(Model *m, Disk *d)
{
	StreamId	ids[40];
	GopRecord	records[40];
	Gop			ack = {.kind = GOP_ACK};
	size_t		at = unit_one_in(4) ? unit_below(m->count) : 0;
	uint64_t	marks = m->s.shelf.removed.nkeys;
	bool		oldest = m->s.shelf.away_live == 0 && m->s.shelf.incoming.entries == 0;
	uint32_t	dropped;
	uint32_t	n;

	for (size_t left = some_count(m, 40); left > 0 && at < m->count; left--, at++)
	{
		ids[ack.nrecords] = m->item[at].id;
		records[ack.nrecords++] = (GopRecord) {m->item[at].id, 0, 0};
		at += unit_one_in(30);
	}
	if (the_group(m) != NULL)
		group_op(m, d, &ack, NULL, records);
	n = stream_keep_unreferenced(A(m), &m->s, ids, ack.nrecords);
	if (n == 0)
		return;
	if (unit_one_in(10))
	{
		/* The same change set deletes one of them too, which a load registers first. */
		CHECK_EQ(stream_del_register(A(m), &m->s, ids[n / 2], 0, ARENA_NORMAL), ENG_OK);
	}
	for (uint32_t i = 0; i < n; i++)
		oldest = oldest && !shelf_registered(A(m), &m->s.shelf, ids[i]);
	/* A delivery knows that its entries are live. */
	dropped = unit_one_in(2) ? stream_del_oldest_nodes(A(m), &m->s, ids, n) : 0;
	delete_acked(A(m), &m->s, ids + dropped, n - dropped);
	CHECK(!shelf_registered(A(m), &m->s.shelf, ids[n / 2]));
	/* Entries that are gone already must not be counted again. */
	if (unit_one_in(5))
		delete_acked(A(m), &m->s, ids, n);
	for (uint32_t i = 0; i < n; i++)
	{
		at = model_at(m, ids[i]);
		oldest = oldest && at == 0;
		model_remove(m, at, 1);
		log_change(m, d, DEL_ACKED, ids[i]);
	}
	CHECK(!oldest || m->s.shelf.removed.nkeys <= marks);
}

static void
work_with_group(Model *m, Disk *d)
{
	Gop			op = {
		.kind = GOP_CREATE, .flags = unit_one_in(2) ? GOP_IN_ORDER : 0,
		.entries_read = unit_one_in(2) ? 0 : -1
	};

	if (the_group(m) == NULL || unit_one_in(10))
	{
		count_lag(m);
		op.pos = unit_one_in(2) ? STREAMID_MIN : some_id(m);
		if (the_group(m) != NULL)
		{
			op.kind = GOP_SETID;
			op.flags = unit_one_in(2) ? GOP_KEEP : 0;
		}
		group_op(m, d, &op, NULL, NULL);
	}
	else if (unit_one_in(20))
	{
		/* xclaim with lastid */
		op = (Gop) {.kind = GOP_SET, .has_consumer = true, .consumer = "c", .consumer_len = 1};
		op.pos = some_id(m);
		count_lag(m);
		group_op(m, d, &op, NULL, NULL);
	}
	else
		deliver(m, d);
}

/* A group that delivers in order keeps no gap around this id that it knows to be empty. */
static void
check_gap_needed(const Model *m, StreamId id)
{
	const StreamGroup *g = the_group(m);
	StreamId	lo;
	StreamId	hi;

	if (g->in_order && idset_range(A(m), &g->gaps, id, &lo, &hi) &&
		sid_cmp(hi, g->last_delivered) <= 0 && sid_cmp(lo, m->s.shelf.away) > 0)
		CHECK(model_upto(m, hi) > model_at(m, lo));
}

/* Deletes up to `most` entries in one batch, from item `at` on. */
static void
delete_at(Model *m, Disk *d, size_t at, size_t most)
{
	const StreamGroup *g = the_group(m);
	int64_t		read = g != NULL ? g->entries_read : -1;
	StreamDel	dels[STREAM_DEL_BATCH];
	uint32_t	n = 0;

	for (; n < most && at < m->count; at += unit_one_in(5))
	{
		StreamId	id = m->item[at].id;
		int			flags = unit_one_in(4) ? STREAM_DEL_KEEPREF : 0;
		StreamId	lo;
		StreamId	hi;

		if (read >= 0 && idset_range(A(m), &g->gaps, id, &lo, &hi))
			read += sid_cmp(hi, g->last_delivered) <= 0;
		if (unit_one_in(4))
			flags |= STREAM_DEL_TRIM;
		else if (sid_cmp(id, m->max_deleted) > 0)
			m->max_deleted = id;
		CHECK_EQ(stream_del_register(A(m), &m->s, id, flags, ARENA_NORMAL), ENG_OK);
		dels[n++] = (StreamDel) {id, (uint32_t) flags};
		model_remove(m, at, 1);
		log_change(m, d, DEL, id)->flags = flags;
	}
	if (n == 0)
		return;
	CHECK_EQ(stream_del_batch(A(m), &m->s, dels, n), n);
	CHECK(g == NULL || g->entries_read == read);
	for (uint32_t i = 0; g != NULL && i < n; i++)
		check_gap_needed(m, dels[i].id);
}

/* Adds what a trim takes from the group to `missed`, and returns how many records it leaves. */
static uint64_t
expect_misses(const Model *m, StreamId bound, bool keep_records)
{
	const StreamGroup *g = the_group(m);
	uint64_t	left = g->pending.n;
	PendingWalk w = all_pending(m);
	PendingRecord r;

	missed += owed_among(m, 0, model_at(m, bound));
	for (; !keep_records && pending_walk_next(&w, &r) && sid_cmp(r.id, bound) < 0; left--)
		missed += !group_owes(A(m), g, r.id) && !(r.deleted && sid_cmp(r.id, m->max_deleted) <= 0);
	return left;
}

static void
apply_trim(Model *m, Disk *d, StreamId bound, uint64_t place)
{
	const StreamGroup *g = the_group(m);
	bool		keep_records = unit_one_in(4);
	bool		evicted = m->s.shelf.away_live > 0;
	StreamId	last = bound;
	StreamId	lo;
	StreamId	hi;
	uint64_t	records;
	int64_t		read;
	bool		passes;

	log_change(m, d, TRIM, bound)->flags = keep_records ? STREAM_DEL_KEEPREF : 0;
	if (g == NULL)
	{
		model_trim_at(m, bound, place, keep_records);
		return;
	}
	if (!g->misses)
		count_lag(m);
	records = expect_misses(m, bound, keep_records);
	passes = sid_prev(&last) && sid_cmp(last, g->last_delivered) > 0;
	read = g->entries_read;
	if (read >= 0)
		read += (int64_t) owed_among(m, 0, model_upto(m, passes ? g->last_delivered : last));
	model_trim_at(m, bound, place, keep_records);
	CHECK_EQ(g->pending.n, records);

	/* Evicted entries in a gap are counted later, or never if the trim passes last_delivered. */
	if (read != ENTRIES_READ_DUE && g->entries_read != read)
		CHECK(evicted && read >= 0 && passes != (g->entries_read == ENTRIES_READ_DUE));
	CHECK(!idset_next(A(m), &g->gaps, STREAMID_MIN, &lo, &hi) || sid_cmp(hi, bound) >= 0);
	check_gap_needed(m, last);
}

#endif							/* STREAM_SHELF_GROUP_H */
