/*
 * claim.c
 *	  Transferring pending entries to another consumer.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/consume.h"

/* What was claimed, in the order in which it was asked for. */
typedef struct Asked
{
	Given		given;
	int			place;
} Asked;

static int
asked_cmp(const void *a, const void *b)
{
	return ((const Asked *) a)->place - ((const Asked *) b)->place;
}

static void
claim_all(GroupTarget *gt, IdRounds *r, const ClaimSpec *spec, GivenList *list)
{
	Asked	   *asked = palloc_extended((r->ngiven + (Size) 1) * sizeof(Asked), MCXT_ALLOC_HUGE);
	int			n = 0;

	do
	{
		int			i = 0;

		list->n = 0;
		strm_group_claim(gt, r->ids, r->n, spec, list);
		for (int k = 0; k < list->n; k++, i++)
		{
			while (sid_cmp(r->ids[i], list->item[k].id) != 0)
				i++;
			asked[n++] = (Asked) {list->item[k], r->place[i]};
		}
	} while (next_round(r));
	qsort(asked, n, sizeof(Asked), asked_cmp);
	list->n = 0;
	given_room(list, n);
	for (int i = 0; i < n; i++)
		APPEND(list->item, list->n, list->cap) = asked[i].given;
	pfree(asked);
}

static void
put_claimed(EntrySink *sink, Target *t, const GivenList *list, bool justid)
{
	GivenWalk	w;
	const Given *g;
	const NodeEntry *e;

	if (justid)
	{
		for (int i = 0; i < list->n; i++)
			sink->put(sink, 0, NULL, &list->item[i]);
		return;
	}
	given_walk(&w, t, list);
	while (given_next(&w, &g, &e))
		if (e != NULL || g->gone)	/* else deleted meanwhile */
			sink->put(sink, 0, e, g);
}

/* The time of delivery that idle or at asks for.  0: now,
 * also for a future time. */
static uint64
delivery_time(const ClaimRequest *request)
{
	int64		idle = request->idle;
	uint64		now = strm_now_ms();
	uint64		at;

	if (idle >= 0 && request->at.given)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("idle and at cannot be used together")));
	if (idle > 0)
		at = (uint64) idle < now ? now - (uint64) idle : 1;
	else if (request->at.given)
		at = Max(ms_from_timestamptz(request->at.value) + strm_clock_ahead(), 1);
	else
		at = now;
	return at < now ? at : 0;
}

void
api_claim(GroupRef group, const StreamIds *ids, const ClaimRequest *request,
		  EntrySink *sink)
{
	Db		   *db = strm_use("xclaim()", true);
	IdRounds	r = id_rounds(ids);
	GivenList	list = {0};
	ClaimSpec	spec = request->spec;
	GroupTarget gt;

	spec.time = delivery_time(request);
	spec.retrycount = not_negative(request->retrycount, "retrycount", -1);
	open_group(db, group.key, group.name, PRIV_UPDATE, true, &gt);
	claim_all(&gt, &r, &spec, &list);
	put_claimed(sink, &gt.t, &list, spec.justid);
}

void
api_autoclaim(GroupRef group, ClaimSpec spec, StreamId start, OptInt limit,
			  EntrySink *sink)
{
	Db		   *db = strm_use("xautoclaim()", true);
	int64		count = positive(limit, "count", 100);
	GivenList	list = {0};
	GroupTarget gt;

	open_group(db, group.key, group.name, PRIV_UPDATE, true, &gt);
	strm_group_autoclaim(&gt, start, count, &spec, &list);
	put_claimed(sink, &gt.t, &list, spec.justid);
}

StreamId
api_autoclaim_page(GroupRef group, ClaimSpec spec, StreamId start, OptInt limit, EntrySink *sink)
{
	Db		   *db = strm_use("xautoclaim()", true);
	int64		count = positive(limit, "count", 100);
	GivenList	list = {0};
	GroupTarget gt;
	StreamId	next;

	open_group(db, group.key, group.name, PRIV_UPDATE, true, &gt);
	next = strm_group_autoclaim_page(&gt, start, count, &spec, &list);
	put_claimed(sink, &gt.t, &list, spec.justid);
	return next;
}
