/*
 * scrub.c
 *	  Overwriting removed entries in the segment table, as part of a stream checkpoint.
 *
 * Trims, lag and tombstones count the entries of a row, in this process and on standbys.  So a
 * removed entry keeps its id and position, and only loses its contents:
 *
 *	 row			[1 a=x | 2 a=y | 3 b=z]  [4 a=x | 5 a=y]
 *	 tombstones		         2       3        4       5
 *	 afterwards		[1 a=x | 2 a=  | 3 = ]   the second row is deleted
 *
 * Both versions of a row therefore read the same to anyone who knows the tombstones, and those are
 * in the state that the same transaction writes.  A row never grows, as bytes_before requires.
 *
 * Field names are contents too.  Those of the master entry stay only if a live entry shares them.
 *
 * A block is encoded anew if one of its nodes changes, so its dictionaries keep no removed value.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "fold/fold.h"

#define STEP_BYTES	(32 * 1024 * 1024)	/* of rows read in one transaction */
#define OWN_FIELD_BYTES	6		/* a count, an empty name and an empty value */

typedef struct Step
{
	SharedStream *ss;
	Scrub	   *scrub;
	uint64		bytes;
	bool		stopped;		/* before the last row */
	bool		any_deleted;
} Step;

static bool
uses_master_names(const uint8 *lp, StreamId master)
{
	NodeIter	it;
	NodeEntry	e;

	node_iter(&it, lp, master, false, false);
	while (node_next(&it, &e))
		if (e.same_fields)
			return true;
	return false;
}

/* Write a fields list with empty values: under the names of a node's master entry, or one empty. */
static void
blank_fields(uint8 *fields, const NodeIter *names)
{
	const uint8 *name = names != NULL ? names->names : NULL;

	lp_init(fields);
	for (uint32 i = 0; i < (names != NULL ? names->nfields : 1); i++)
	{
		if (name == NULL)
			lp_append(fields, "", 0);
		else
		{
			size_t		end = lp_bytes(fields) - 1;
			size_t		len = lp_elem_bytes(name);

			memcpy(fields + end, name, len);
			fields[end + len] = LP_EOF;
			lp_set_header(fields, end + len + 1, 2 * i + 1);
			name += len;
		}
		lp_append(fields, "", 0);
	}
}

/*
 * A placeholder has a field of its own if there is room.  One empty value under a real name would
 * keep a block from storing that field as numbers.
 */
static bool
needs_master_names(const NodeEntry *e)
{
	return e->same_fields && e->fields_end - e->values < OWN_FIELD_BYTES;
}

/* Build the new version of a row.  `rest` is a copy in which the removed entries are deleted. */
static uint8 *
blank_removed(const SavedNode *row, const uint8 *rest)
{
	Size		room = node_bytes(row->lp) + NODE_ONE_GROWTH;
	uint8	   *node = palloc_extended(2 * room, MCXT_ALLOC_HUGE);
	uint8	   *fields = palloc_extended(room, MCXT_ALLOC_HUGE);
	bool		keep_names = uses_master_names(rest, row->id);
	NodeIter	before;
	NodeIter	after;
	NodeEntry	was;
	NodeEntry	e;

	node_iter(&before, row->lp, row->id, false, true);
	node_iter(&after, rest, row->id, false, true);

	/* A node can only be created with an entry, which goes again. */
	blank_fields(fields, keep_names ? &before : NULL);
	node_create(node, fields);
	(void) node_delete(node, row->id, row->id);
	node_compact(node);

	while (node_next(&before, &was) && node_next(&after, &e))
	{
		if (was.deleted)
			continue;
		if (e.deleted)
			blank_fields(fields, keep_names && needs_master_names(&e) ? &before : NULL);
		else
			node_fields_write(&e, fields);
		node_append(node, row->id, e.id, fields);
	}
	StrmAssert(node_bytes(node) <= node_bytes(row->lp));
	StrmAssert(node_live(node) == node_live(row->lp));
	StrmAssert(node_validate(node, node_bytes(node), row->id));
	return node;
}

/* NULL if nothing in the row is alive. */
static uint8 *
scrubbed_row(SharedStream *ss, const SavedNode *row)
{
	Size		size = node_bytes(row->lp);
	uint8	   *rest = memcpy(palloc_extended(size, MCXT_ALLOC_HUGE), row->lp, size);

	LWLockAcquire(&ss->lock, LW_SHARED);
	shelf_drop_removed(&StrmArena, &ss->stream.shelf, rest, row->id, STREAMID_MIN);
	strm_unlock(ss);
	if (node_live(rest) == 0)
		return NULL;
	if (node_dead(rest) == 0 && uses_master_names(rest, row->id))
		return row->lp;
	return blank_removed(row, rest);
}

pg_noreturn static void raise_corrupt_row(int64 stored_id);

static void
raise_corrupt_row(int64 stored_id)
{
	ereport(ERROR,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("cannot compact stream number %lld", (long long) stored_id),
			 errdetail("A row of table \"stream.shelf\" is corrupt."),
			 errhint("Find it with stream.xcheck(), and repair it first.")));
}

/*
 * Erases the removed entries from one node.  Returns false to end the scan, past the compaction's
 * range or once the step has read enough.
 */
static bool
scrub_row(void *arg, SavedNode *row, bool *gone)
{
	Step	   *step = arg;
	uint8	   *lp;

	CHECK_FOR_INTERRUPTS();
	if (row == NULL)
		raise_corrupt_row(step->ss->stored_id);
	else if (sid_cmp(row->id, step->scrub->upto) > 0)
		return false;
	if (step->bytes >= (strm_test_point_is("compact-steps") ? 1 : STEP_BYTES))
	{
		step->scrub->from = row->id;
		step->stopped = true;
		return false;
	}
	step->bytes += node_bytes(row->lp);

	lp = scrubbed_row(step->ss, row);
	*gone = lp == NULL;
	step->any_deleted |= *gone;
	if (lp != NULL &&
		(node_bytes(lp) != node_bytes(row->lp) || memcmp(lp, row->lp, node_bytes(lp)) != 0))
		row->lp = lp;
	return true;
}

/* Would the state, or a later row, get removed data from a node that is only in memory? */
static bool
memory_has_residue(const SharedStream *ss, StreamId upto)
{
	StreamId	saved = shelf_upto(&ss->stream.shelf);
	StreamId	from = saved;
	StreamId	master;
	const StreamNode *node;

	AssertLocked(ss);
	while (sid_next(&from) &&
		   (node = stream_node_at(&StrmArena, &ss->stream, from, false, &master)) != NULL &&
		   sid_cmp(master, upto) <= 0)
	{
		if (sid_cmp(master, saved) > 0 && (node->dead > 0 || !uses_master_names(node->lp, master)))
			return true;
		from = node->last;
	}
	return false;
}

void
fold_scrub(SharedStream *ss, Scrub *scrub)
{
	Step		step = {.ss = ss, .scrub = scrub};
	StreamId	trimmed;

	LWLockAcquire(&ss->lock, LW_SHARED);
	trimmed = ss->stream.shelf.trimmed;
	scrub->blocked = memory_has_residue(ss, scrub->upto);
	strm_unlock(ss);
	if (scrub->blocked)
		return;

	/* A corrupt row that was trimmed is no obstacle. */
	save_trim(ss->stored_id, trimmed);
	save_walk(ss->stored_id, scrub->from, scrub->repack, scrub_row, &step);
	scrub->finished = !step.stopped;
	if (step.any_deleted)
	{
		LWLockAcquire(&ss->lock, LW_EXCLUSIVE);
		ss->tidied = 0;			/* more tombstones can be joined */
		strm_unlock(ss);
	}
	TEST_POINT("fold-scrubbed");
}
