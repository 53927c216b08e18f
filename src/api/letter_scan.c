/*
 * letter_scan.c
 *	  Reading a dead-letter queue, in full or for the letters of one job.
 *
 * A queue is ordered by the ids of its letters, so a search for a job reads all of it.  A
 * transaction that searches repeatedly, as with one call for each row, builds an index instead.
 *
 * The index only narrows the range to read.  It covers the queue up to an id below which no letter
 * can appear any more, and what lies above is always read.  It may name letters that are gone.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "api/letter.h"
#include "types/idtext.h"
#include "view/unseen.h"
#include "xact/pend.h"

/* Building an index costs about as much as this many searches. */
#define SEARCHES_BEFORE_INDEX	8

typedef struct JobKey
{
	StreamId	id;
	uint64		group;			/* the hash of its name */
} JobKey;

typedef struct IndexedJob
{
	JobKey		key;
	IdRange		letters;		/* the first and the last one */
} IndexedJob;

/* If any of these counters changes, letters can appear among those that are indexed. */
typedef struct Rewinds
{
	uint32		lowered;		/* by a committed xsetid */
	uint32		headers;		/* by an own one */
	uint32		cuts;			/* rollbacks to savepoints */
	uint32		removed;
} Rewinds;

typedef struct LetterIndex
{
	struct LetterIndex *next;
	int64		queue;			/* Target.id */
	Rewinds		rewinds;
	int			searches;		/* since they last changed */
	HTAB	   *jobs;			/* NULL: not built */
	StreamId	upto;			/* covers the letters up to here */
} LetterIndex;

/* In TopTransactionContext. */
static LetterIndex *indexes;

static void
forget_indexes(void *arg)
{
	indexes = NULL;
}

static LetterIndex *
index_of(const Target *dead)
{
	static MemoryContextCallback at_end = {.func = forget_indexes};
	LetterIndex *index;

	for (index = indexes; index != NULL; index = index->next)
		if (index->queue == dead->id)
			return index;
	index = MemoryContextAllocZero(TopTransactionContext, sizeof(LetterIndex));
	if (indexes == NULL)
		MemoryContextRegisterResetCallback(TopTransactionContext, &at_end);
	index->queue = dead->id;
	index->next = indexes;
	return indexes = index;
}

static void
keep_below(StreamId *upto, StreamId id)
{
	(void) sid_prev(&id);
	if (sid_cmp(id, *upto) < 0)
		*upto = id;
}

/* Up to *upto, the active snapshot sees all letters that can ever exist.  False: it is dropped. */
static bool
look_at_queue(Target *dead, StreamId *upto, Rewinds *rewinds)
{
	const Pend *p = pend_find(dead->ss, dead->id);
	Unseen		unseen = {0};
	StreamId	horizon;

	if (!unseen_look(dead, &unseen, LW_SHARED, LOOK_ENTRIES, GetActiveSnapshot()))
		return false;
	*upto = p != NULL ? pend_top(p) : dead->ss->stream.last_id;
	if (strm_horizon(dead->ss, p != NULL ? p->part : 0, &horizon))
		keep_below(upto, horizon);
	*rewinds = (Rewinds) {
		dead->ss->lowered, p != NULL ? p->nheaders : 0, p != NULL ? p->cuts : 0, pend_removed()
	};
	strm_unlock(dead->ss);
	for (int i = 0; i < unseen.n; i++)
		keep_below(upto, unseen.range[i].lo);
	if (unseen.range != NULL)
		pfree(unseen.range);
	return true;
}

/* Trims are left out of the view, since their rollback is not counted in Rewinds. */
static void
extend_index(LetterIndex *index, Target *dead, StreamId upto)
{
	StreamId	from = index->upto;
	JobKey		key = {0};
	LetterSender sender;
	OwnView		own;
	Reader	   *reader;
	NodeEntry	e;

	(void) sid_next(&from);
	own_view(dead, &own);
	own.trim_to = STREAMID_MIN;
	reader = reader_open_at(dead, GetActiveSnapshot(), &own, from, upto, false, 0);
	while (reader_next(reader, &e))
	{
		IndexedJob *job;
		bool		found;

		CHECK_FOR_INTERRUPTS();
		if (!letter_job(&e, &sender, &key.id))
			continue;
		key.group = sender.group;
		job = hash_search(index->jobs, &key, HASH_ENTER, &found);
		if (!found)
			job->letters = (IdRange) {e.id, e.id};
		else if (sid_cmp(e.id, job->letters.hi) > 0)
			job->letters.hi = e.id;
	}
	reader_close(reader);
	index->upto = upto;
}

/* The index of the queue, up to date; NULL: it has none yet. */
static const LetterIndex *
current_index(Target *dead)
{
	LetterIndex *index = index_of(dead);
	Rewinds		rewinds;
	StreamId	upto;

	if (!look_at_queue(dead, &upto, &rewinds))
		return NULL;
	if (memcmp(&rewinds, &index->rewinds, sizeof(Rewinds)) != 0)
	{
		hash_destroy(index->jobs);
		*index = (LetterIndex) {index->next, index->queue, rewinds};
	}
	if (index->jobs == NULL)
	{
		HASHCTL		ctl = {
			.keysize = sizeof(JobKey), .entrysize = sizeof(IndexedJob),
			.hcxt = TopTransactionContext
		};

		if (++index->searches <= SEARCHES_BEFORE_INDEX)
			return NULL;
		index->jobs = hash_create("stream dead letter index", 256, &ctl,
								  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	if (sid_cmp(upto, index->upto) > 0)
		extend_index(index, dead, upto);
	return index;
}

void
letter_scan_begin(LetterScan *scan, const GroupTarget *gt, Target *dead, StreamId from,
				  const StreamId *job)
{
	const LetterIndex *index = job != NULL ? current_index(dead) : NULL;
	IdRange    *known = &scan->ranges[0];
	IdRange    *rest = &scan->ranges[1];

	*scan = (LetterScan) {
		.dead = dead, .job = job, .ranges = {{STREAMID_MAX, STREAMID_MIN}, {from, STREAMID_MAX}}
	};
	if (index != NULL && sid_cmp(from, index->upto) <= 0)
	{
		JobKey		key = {*job, letter_name_hash(gt->name, gt->len)};
		const IndexedJob *indexed = hash_search(index->jobs, &key, HASH_FIND, NULL);

		if (indexed != NULL)
			*known = indexed->letters;
		if (sid_cmp(known->lo, from) < 0)
			known->lo = from;

		/* An extension that failed may have gone beyond. */
		if (sid_cmp(known->hi, index->upto) > 0)
			known->hi = index->upto;
		rest->lo = index->upto;
		if (!sid_next(&rest->lo))
			rest->hi = STREAMID_MIN;
	}
}

bool
letter_scan_next(LetterScan *scan, NodeEntry *e)
{
	while (scan->reader == NULL || !reader_next(scan->reader, e))
	{
		char		value[IDTEXT_OUT_MAX];
		IdRange		range;

		letter_scan_end(scan);
		if (scan->next_range == lengthof(scan->ranges))
			return false;
		range = scan->ranges[scan->next_range++];
		if (sid_cmp(range.lo, range.hi) > 0)
			continue;
		scan->reader = reader_open(scan->dead, range.lo, range.hi, false, scan->job != NULL);
		if (scan->job != NULL && sid_cmp(range.lo, range.hi) < 0)
			reader_only_with(scan->reader, value, idtext_print(*scan->job, value));
	}
	return true;
}

void
letter_scan_end(LetterScan *scan)
{
	if (scan->reader != NULL)
		reader_close(scan->reader);
	scan->reader = NULL;
}
