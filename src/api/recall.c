/*
 * recall.c
 *	  Taking dead letters back when their group is moved or recreated below them.
 *
 * The replay will run those jobs, so a redrive of their letters would run them twice.  Each letter
 * therefore becomes a parked record again.  That is a waiting job until the replay reaches it
 * (view/overlay.c), and a dead one if the group moves forward first.
 *
 * A letter whose original is gone stays, since the replay does not include it.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "api/letter.h"
#include "api/recall.h"

typedef struct Recall
{
	GroupTarget *gt;
	GroupPolicy policy;
	StreamId	pos;
} Recall;

typedef struct Recalled
{
	Letter		letter;			/* first, for letter_cmp */
	LetterHistory history;
	int			job;			/* its place among those to be parked; -1: the original is gone */
} Recalled;

/* False if the queue is missing or closed to the owner, who then cannot redrive from it either. */
static bool
open_letters(const Recall *rc, Target *dead)
{
	return strm_open_read(rc->gt->t.db, rc->policy.dead_letter, rc->policy.dead_letter_len, 0,
						  dead) &&
		strm_allowed(GetUserId(), dead->rights, PRIV_SELECT) &&
		strm_allowed(GetUserId(), dead->rights, PRIV_DELETE);
}

/* Read the next batch of letters after *after, and advance it. */
static int
read_batch(const Recall *rc, StreamId *after, Recalled *batch)
{
	Target		dead;
	LetterScan	scan;
	NodeEntry	e;
	int			n = 0;

	if (!sid_next(after) || !open_letters(rc, &dead))
		return 0;
	letter_scan_begin(&scan, rc->gt, &dead, *after, NULL);
	while (n < LETTERS_AT_ONCE && letter_scan_next(&scan, &e))
	{
		Letter		letter;

		CHECK_FOR_INTERRUPTS();
		*after = e.id;
		if (!letter_parse(rc->gt, &rc->policy.options.origin, &e, &letter))
			continue;
		if (sid_cmp(letter.id, rc->pos) > 0)
			APPEND(batch, n, LETTERS_AT_ONCE) = (Recalled) {letter, letter_history(&e), -1};
		else
			pfree(letter.fields);
	}
	letter_scan_end(&scan);
	return n;
}

/* Anybody with INSERT on the queue may have written the letter, so its values are limited here. */
static DeadRecord
dead_record(const Recalled *r)
{
	KeyArg		reason = r->history.reason;

	return (DeadRecord) {
		.id = r->letter.id, .deliveries = (uint64) Max(r->history.deliveries, 0),
		.reason = reason.name,
		.reason_len = reason.name == NULL ? 0
			: (uint32) pg_mbcliplen(reason.name, (int) reason.len, GROUP_NAME_MAX)
	};
}

/* List the jobs of the sorted letters that still have their originals, each by its last letter. */
static int
find_originals(const Recall *rc, Recalled *batch, int n, DeadRecord *jobs)
{
	EntryFinder finder = {.t = &rc->gt->t};
	int			njobs = 0;

	for (int i = 0; i < n; i++)
	{
		const Letter *l = &batch[i].letter;
		const NodeEntry *e = finder_get(&finder, l->id, batch[n - 1].letter.id, n - i);

		if (e == NULL || !letter_has_original(l, e))
			continue;
		if (njobs > 0 && sid_cmp(jobs[njobs - 1].id, l->id) == 0)
			njobs--;
		batch[i].job = njobs;
		APPEND(jobs, njobs, n) = dead_record(&batch[i]);
	}
	finder_end(&finder);
	return njobs;
}

static void
recall_batch(const Recall *rc, Recalled *batch, int n)
{
	DeadRecord *jobs = palloc(n * sizeof(DeadRecord));
	bool	   *pending = palloc0(n * sizeof(bool));
	StreamId   *ids = palloc(n * sizeof(StreamId));
	int			nids = 0;
	Target		dead;

	qsort(batch, n, sizeof(Recalled), letter_cmp);
	strm_group_park(rc->gt, jobs, find_originals(rc, batch, n, jobs), pending);
	for (int i = 0; i < n; i++)
		if (batch[i].job >= 0 && pending[batch[i].job])
			APPEND(ids, nids, n) = batch[i].letter.letter_id;
	if (nids > 0 && strm_open_write(rc->gt->t.db, rc->policy.dead_letter,
									rc->policy.dead_letter_len, PRIV_DELETE, &dead))
		(void) strm_delete(&dead, ids, strm_sort_ids(ids, nids), REFS_DELETE, NULL);
}

static void
recall_all(void *arg)
{
	const Recall *rc = arg;
	Recalled   *batch = palloc(LETTERS_AT_ONCE * sizeof(Recalled));
	MemoryContext context = AllocSetContextCreate(CurrentMemoryContext, "stream recall",
												  ALLOCSET_DEFAULT_SIZES);
	MemoryContext outer = MemoryContextSwitchTo(context);
	StreamId	after = STREAMID_MIN;
	int			n;

	while ((n = read_batch(rc, &after, batch)) > 0)
	{
		recall_batch(rc, batch, n);
		MemoryContextReset(context);
	}
	MemoryContextSwitchTo(outer);
	MemoryContextDelete(context);
	pfree(batch);
}

void
recall_letters(GroupTarget *gt, StreamId pos)
{
	Recall		rc = {.gt = gt, .pos = pos};
	View		view;

	/* A new queue need not scan a dead-letter queue that it shares with others. */
	if (!view_take(&gt->t, &view) || sid_cmp(view.last_id, pos) <= 0)
		return;
	(void) strm_group_policy(gt, &rc.policy);
	if (rc.policy.dead_letter_len == 0)
		return;

	/* The move may have waited for a consumer that has buried a job. */
	PushActiveSnapshot(GetLatestSnapshot());

	/* The owner wrote the letters, so act as the owner. */
	run_as(gt->t.owner, recall_all, &rc);
	PopActiveSnapshot();
}
