/*
 * shelf_witness.h
 *	  Whatever removes a live entry in test_shelf.c must report it exactly once.
 */
#ifndef STREAM_SHELF_WITNESS_H
#define STREAM_SHELF_WITNESS_H

#include "stream_model.h"
#include "witness.h"

/* The entries that the stream has ever lost, by the reports. */
static uint64_t witnessed;

static void
witness_entry(const uint8_t *lp, StreamId master, const NodeEntry *e)
{
	NodeEntry	found;

	CHECK(node_find(lp, master, e->id, &found) && !found.deleted);
	witnessed++;
}

static void
witness_node(const StreamNode *n, StreamId)
{
	witnessed += node_live(n->lp);
}

static void
witness_ids(WitnessKind kind, StreamId, StreamId, uint64_t removed)
{
	CHECK_EQ(removed > 0, kind == WITNESS_ROWS || kind == WITNESS_SOME);
	witnessed += removed;
}

/* The stream has just been made or loaded. */
static void
witness_from(const Model *m)
{
	static const Witness counter = {witness_entry, witness_node, witness_ids};

	stream_witness = &counter;
	witnessed = m->s.entries_added - stream_length(&m->s);
}

static void
check_witness(const Model *m)
{
	CHECK_EQ(witnessed, m->added - m->count);
}

#endif							/* STREAM_SHELF_WITNESS_H */
