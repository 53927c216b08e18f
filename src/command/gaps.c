/*
 * gaps.c
 *	  Closing the gaps of consumer groups that can never hold an entry again.
 *
 * A gap (engine/group.h) is empty if it has no entry and no open transaction has an id in it.  It
 * then only takes memory and holds back ACKED retention.  Applying a change set cannot always tell,
 * since it knows neither open producers nor evicted entries.  Reads close such gaps when they
 * deliver a job, and maintenance closes the rest here:
 *
 *	1. Find them under the shared lock, so that a stream without any costs no transaction id.
 *	2. Lock the group as a consumer does.  An empty range stays empty unless ids are used again.
 *	3. Record a skip without records.  It is journaled, so standbys free their gaps too.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "command/gaps.h"
#include "command/record_batch.h"
#include "shelf/away.h"

typedef struct GapSearch
{
	StreamId	from;			/* the next gap begins here or later */
	uint32		occupied;		/* gaps passed that are not empty */
	uint32		lowered;		/* SharedStream.lowered before the first find */
	uint32		nruns;
	GopRun		runs[GAPS_AT_ONCE];
} GapSearch;

/* Continue the search until it ends or lacks an evicted row. */
static void
search_group(SharedStream *ss, const StreamGroup *g, GapSearch *search)
{
	StreamId	lo;
	StreamId	hi;

	AssertLocked(ss);
	if (search->nruns == 0)
		search->lowered = ss->lowered;
	while (search->nruns < GAPS_AT_ONCE && search->occupied < OCCUPIED_MAX &&
		   idset_next(&StrmArena, &g->gaps, search->from, &lo, &hi) &&
		   sid_cmp(hi, ss->stream.last_id) < 0)
	{
		GopRun		run = {.after = lo, .last = hi};
		StreamId	first;
		bool		has_entry = merged_first_from(ss, lo, &first) && sid_cmp(first, hi) <= 0;

		if (away_missing())
			return;
		(void) sid_prev(&run.after);
		search->from = hi;
		(void) sid_next(&search->from);
		if (has_entry || strm_reserved_between(ss, 0, run.after, search->from))
			search->occupied++;
		else
			APPEND(search->runs, search->nruns, GAPS_AT_ONCE) = run;
	}
}

static void
find_empty_gaps(GroupTarget *gt, GapSearch *search)
{
	SharedStream *ss = gt->t.ss;

	do
	{
		StreamId	before = search->from;
		const StreamGroup *g;

		CHECK_FOR_INTERRUPTS();
		if (!strm_lock(ss, gt->t.id, LW_SHARED))
			return;
		g = group_find(&StrmArena, &ss->stream, gt->name, gt->len);
		if (g != NULL && !ss->broken)
			search_group(ss, g, search);
		strm_unlock(ss);
		if (sid_cmp(search->from, before) > 0)
			away_passed();
	} while (away_fetch_for(1));
}

/* Has neither xsetid nor a move of the cursor, our own included, outdated the search? */
static bool
is_current(const Batch *b, const GapSearch *search)
{
	AssertLocked(b->p->ss);
	return b->p->nheaders == 0 && b->gp->nadmin == 0 && b->p->ss->lowered == search->lowered &&
		sid_cmp(search->runs[search->nruns - 1].last, b->base->cursor) <= 0;
}

static bool
record_skip(GroupTarget *gt, const GapSearch *search)
{
	Gop			op = {
		.kind = GOP_DELIVER, .flags = GOP_DEAD | GOP_SKIP | GOP_NOACK | GOP_NO_DELETE,
		.has_consumer = true, .consumer = "", .nruns = search->nruns
	};
	bool		recorded = false;
	Batch		b;

	batch_begin(&b, gt, 0, search->nruns);
	if (batch_lock(&b))
	{
		recorded = is_current(&b, search);
		if (recorded)
		{
			strm_unlock(b.p->ss);
			gpend_add(b.p, b.gp, &op, search->runs, NULL, false);
		}
		else
			batch_unlock(&b);
	}
	batch_free(&b);
	return recorded;
}

bool
strm_close_gaps(Target *t)
{
	char		name[GROUP_NAME_MAX];
	GroupTarget gt = {*t, name};
	uint32		closed = 0;

	for (bool first = true; closed < GAPS_AT_ONCE && strm_next_group(t, name, &gt.len, first);
		 first = false)
	{
		GapSearch	search = {0};

		find_empty_gaps(&gt, &search);
		if (search.nruns > 0 && record_skip(&gt, &search))
			closed += search.nruns;
	}
	return closed > 0;
}
