/*
 * busy_keys.c
 *	  The values of a group's key that have the most unfinished jobs.
 *
 * The oldest jobs of each state are counted by value.  If more are waiting, the group's index says
 * how many are in each lane, and they are put down to the key in the middle of that lane.  So the
 * time is bounded, and a flood shows wherever it lies in the backlog.  If no read has indexed the
 * backlog, as when the consumers are down, more of the waiting jobs are counted.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"

#include "api/busy_keys.h"
#include "api/common.h"
#include "store/backlog.h"
#include "types/fieldpath.h"
#include "view/walk.h"

#define EXAMINED_MAX	10000	/* jobs in each state */
#define UNINDEXED_MAX	250000	/* waiting jobs, without an index */
#define ESTIMATED_MAX	100		/* lanes */

/* A shorter rest may be other keys of the lane, or delivered jobs that are still in the index. */
#define REST_MIN		100
#define VALUE_BYTES_MAX 256		/* longer values are shown cut */

typedef struct Tally
{
	uint64		hash;			/* of the whole value; 0: no value */
	BusyKey		key;
} Tally;

typedef struct Census
{
	GroupTarget gt;
	OrderKey	key;
	HTAB	   *tallies;
	int64		most[JOB_DEAD]; /* to be examined */
	int64		examined[JOB_DEAD];
	int64		in_lane[KEYLESS_LANE + 1];	/* waiting jobs among them */
} Census;

/* The waiting jobs of a lane that were not examined. */
typedef struct LaneRest
{
	uint32		lane;
	int64		jobs;
	StreamId	sample;
} LaneRest;

/* Bytes that are no text are shown as bytea. */
static text *
value_text(const LpValue *v)
{
	const char *str = (const char *) v->str;
	size_t		bytes = Min(v->len, VALUE_BYTES_MAX);
	char		hex[2 + 2 * VALUE_BYTES_MAX] = "\\x";

	if (fields_is_text(v))
		return cstring_to_text_with_len(str, pg_mbcliplen(str, (int) v->len, VALUE_BYTES_MAX));
	return cstring_to_text_with_len(hex, 2 + (int) hex_encode(str, bytes, hex + 2));
}

static BusyKey *
key_of(Census *census, const NodeEntry *e)
{
	LpValue		v;
	bool		is_json;
	bool		has = fields_find_path(e, census->key.name, census->key.len, &v, &is_json);
	uint64		hash = has ? hash_bytes_extended((const uint8 *) v.str, (int) v.len, 0) | 1 : 0;
	bool		found;
	Tally	   *tally = hash_search(census->tallies, &hash, HASH_ENTER, &found);

	if (!found)
		tally->key = (BusyKey) {has ? value_text(&v) : NULL};
	return &tally->key;
}

static void
count_job(void *arg, const JobInfo *job)
{
	Census	   *census = arg;
	NodeEntry	e;

	if (++census->examined[job->state] > census->most[job->state] || job->fields == NULL)
		return;
	e = fields_as_entry(job->fields);
	key_of(census, &e)->jobs[job->state]++;
	census->in_lane[entry_lane(&e, &census->key)] += job->state == JOB_WAITING;
}

/* Keep the ESTIMATED_MAX longest, in descending order. */
static void
rank_lane(LaneRest *rests, int *n, LaneRest rest)
{
	int			at = *n;

	for (; at > 0 && rests[at - 1].jobs < rest.jobs; at--)
		rests[at] = rests[at - 1];
	rests[at] = rest;
	*n = Min(*n + 1, ESTIMATED_MAX);
}

/* The group's index, if it is for the key.  Lock held. */
static const KeyIndex *
index_of(const Census *census)
{
	const GroupShare *g = strm_share(census->gt.t.ss, census->gt.name, census->gt.len, false);

	return backlog_of(g) != NULL && order_key_equal(&g->lanes_key, &census->key)
		? &backlog_of(g)->index : NULL;
}

/* Does the index have at least nine in ten of the waiting jobs? */
static bool
is_indexed(const Census *census)
{
	const GroupTarget *gt = &census->gt;
	const StreamGroup *group;
	const KeyIndex *x;
	uint64		indexed = 0;
	bool		result;

	if (!strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
		return false;
	group = group_find(&StrmArena, &gt->t.ss->stream, gt->name, gt->len);
	x = index_of(census);
	for (int lane = 0; x != NULL && (lane = laneset_next(&x->active, lane)) >= 0; lane++)
		indexed += keyindex_lane(&StrmArena, x, lane)->nitems;
	result = group != NULL && !group->uncounted &&
		indexed >= group_lag(&gt->t.ss->stream, group) / 10 * 9;
	strm_unlock(gt->t.ss);
	return result;
}

/* Fill in up to ESTIMATED_MAX lanes; there must be room for one more. */
static int
longest_lanes(const Census *census, LaneRest *rests)
{
	const GroupTarget *gt = &census->gt;
	const KeyIndex *x;
	int			n = 0;

	if (!strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
		return 0;
	x = index_of(census);
	if (x != NULL)
	{
		for (int lane = 0; (lane = laneset_next(&x->active, lane)) >= 0; lane++)
		{
			int64		jobs = keyindex_lane(&StrmArena, x, lane)->nitems - census->in_lane[lane];

			if (jobs >= REST_MIN)
				rank_lane(rests, &n, (LaneRest) {lane, jobs});
		}
		for (int i = 0; i < n; i++)
		{
			KeyItem		item = {0};

			(void) keyindex_middle(&StrmArena, x, rests[i].lane, &item);
			rests[i].sample = item.id;
		}
	}
	strm_unlock(gt->t.ss);
	return n;
}

static void
estimate_rest(Census *census)
{
	LaneRest	rests[ESTIMATED_MAX + 1];
	int			n = longest_lanes(census, rests);

	for (int i = 0; i < n; i++)
	{
		EntryFinder finder = {.t = &census->gt.t};
		const NodeEntry *e = finder_get(&finder, rests[i].sample, rests[i].sample, 1);

		if (e != NULL)
			key_of(census, e)->jobs[JOB_WAITING] += rests[i].jobs;
		finder_end(&finder);
	}
}

static int64
total_jobs(const BusyKey *key)
{
	return key->jobs[JOB_WAITING] + key->jobs[JOB_ACTIVE] + key->jobs[JOB_RETRYING];
}

/* The busiest first, then by their bytes. */
static int
busy_cmp(const void *a, const void *b)
{
	const BusyKey *x = a;
	const BusyKey *y = b;
	int			cmp;

	if (total_jobs(x) != total_jobs(y))
		return total_jobs(x) > total_jobs(y) ? -1 : 1;
	if (x->value == NULL || y->value == NULL)
		return (x->value == NULL) - (y->value == NULL);
	cmp = memcmp(VARDATA(x->value), VARDATA(y->value),
				 Min(VARSIZE(x->value), VARSIZE(y->value)) - VARHDRSZ);
	return cmp != 0 ? cmp : (int) VARSIZE(x->value) - (int) VARSIZE(y->value);
}

static void
count_jobs(Census *census, GroupRef group, JobState state, int64 most)
{
	JobListing	listing = {
		.group = group, .count = most + 1, .range = {STREAMID_MIN, STREAMID_MAX},
		.states = JOB_BIT(state)
	};

	census->most[state] = most;
	while (!listing.ended)
		api_jobs_page(&listing, COUNT_ALL, count_job, census);
}

BusyKeys
api_busy_keys(GroupRef group, OptInt count)
{
	int64		most = positive(count, "count", COUNT_ALL);
	HASHCTL		ctl = {
		.keysize = sizeof(uint64), .entrysize = sizeof(Tally), .hcxt = CurrentMemoryContext
	};
	Census	   *census = palloc0(sizeof(Census));
	BusyKeys	busy = {.exact = true};
	GroupPolicy policy;
	HASH_SEQ_STATUS seq;
	Tally	   *tally;

	open_group(strm_use("xgroup_keys()", false), group.key, group.name, PRIV_SELECT, false,
			   &census->gt);
	(void) strm_group_policy(&census->gt, &policy);
	census->key = policy_key(&policy.options);
	if (census->key.len == 0)
		return busy;
	census->tallies = hash_create("stream busy keys", 256, &ctl,
								  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (JobState state = JOB_WAITING; state < JOB_DEAD; state++)
	{
		count_jobs(census, group, state,
				   state == JOB_WAITING && !is_indexed(census) ? UNINDEXED_MAX : EXAMINED_MAX);
		busy.exact = busy.exact && census->examined[state] <= census->most[state];
	}
	if (census->examined[JOB_WAITING] > census->most[JOB_WAITING])
		estimate_rest(census);

	busy.keys = palloc(hash_get_num_entries(census->tallies) * sizeof(BusyKey));
	hash_seq_init(&seq, census->tallies);
	while ((tally = hash_seq_search(&seq)) != NULL)
		APPEND(busy.keys, busy.n, hash_get_num_entries(census->tallies)) = tally->key;
	hash_destroy(census->tallies);
	qsort(busy.keys, busy.n, sizeof(BusyKey), busy_cmp);
	busy.n = (int) Min(busy.n, most);
	return busy;
}
