/*
 * busy_keys.c
 *	  The values of a group's key that have the most unfinished jobs.
 *
 * The oldest jobs of each state are counted by value.  If more are waiting, the group's index says
 * how many are in each line, and they are put down to the value in the middle of that line.  So the
 * time is bounded, and a flood shows wherever it lies in the backlog.  If no read has indexed the
 * backlog, as when the consumers are down, more of the waiting jobs are counted.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"

#include "api/busy_keys.h"
#include "api/common.h"
#include "engine/json_scan.h"
#include "store/backlog.h"
#include "store/yield.h"
#include "types/fieldpath.h"
#include "view/walk.h"

#define EXAMINED_MAX	10000	/* jobs in each state */
#define UNINDEXED_MAX	250000	/* waiting jobs, without an index */
#define ESTIMATED_MAX	100		/* lines */
#define KEYS_AT_ONCE	BATCH	/* in one hold of the lock */

/* A shorter rest may be delivered jobs that are still in the index. */
#define REST_MIN		100
#define VALUE_BYTES_MAX 256		/* longer values are shown cut */

typedef struct Tally
{
	uint64		hash;			/* of the whole value */
	BusyKey		key;
} Tally;

/* The waiting jobs of a line that were examined. */
typedef struct LineTally
{
	uint64		hash;
	int64		jobs;
} LineTally;

typedef struct Census
{
	GroupTarget gt;
	PolicyOptions options;
	KeyFields	fields;
	HTAB	   *tallies;
	HTAB	   *lines;
	int64		most[JOB_DEAD]; /* to be examined */
	int64		examined[JOB_DEAD];
} Census;

/* Those that were not. */
typedef struct LineRest
{
	int64		jobs;
	StreamId	sample;
} LineRest;

/* Bytes that are no text are shown as bytea. */
text *
key_value_text(const NodeEntry *e, const OrderKey *field)
{
	char		decoded[VALUE_BYTES_MAX + 2 * JSON_CHAR_MAX];
	char		hex[2 + 2 * VALUE_BYTES_MAX] = "\\x";
	bool		is_json;
	LpValue		v;

	if (!fields_find_path(e, field->name, field->len, &v, &is_json))
		return NULL;
	if (is_json && v.len > 0 && v.str[0] != '{' && v.str[0] != '[' &&
		GetDatabaseEncoding() == PG_UTF8 && fields_is_text(&v))
	{
		v.len = json_decode_some(&(JsonSpan) {v.str, v.len}, decoded, sizeof(decoded));
		return cstring_to_text_with_len(decoded, pg_mbcliplen(decoded, v.len, VALUE_BYTES_MAX));
	}
	if (fields_is_text(&v))
		return cstring_to_text_with_len(v.str, pg_mbcliplen(v.str, (int) v.len, VALUE_BYTES_MAX));
	return cstring_to_text_with_len(hex, 2 + (int) hex_encode(v.str, Min(v.len, VALUE_BYTES_MAX),
															  hex + 2));
}

static BusyKey *
key_of(Census *census, const NodeEntry *e)
{
	const OrderKey *field = tenant_field(&census->fields);
	uint64		hash = entry_value_hash(e, field);
	bool		found;
	Tally	   *tally = hash_search(census->tallies, &hash, HASH_ENTER, &found);

	if (!found)
		tally->key = (BusyKey) {key_value_text(e, field)};
	return &tally->key;
}

static void
count_in_line(Census *census, const NodeEntry *e)
{
	uint64		hash = line_of(entry_keys(e, &census->fields));
	bool		found;
	LineTally  *line = hash_search(census->lines, &hash, HASH_ENTER, &found);

	line->jobs = found ? line->jobs + 1 : 1;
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
	if (job->state == JOB_WAITING)
		count_in_line(census, &e);
}

/* Keep the ESTIMATED_MAX longest, in descending order. */
static void
rank_line(LineRest *rests, int *n, LineRest rest)
{
	int			at = *n;

	for (; at > 0 && rests[at - 1].jobs < rest.jobs; at--)
		rests[at] = rests[at - 1];
	rests[at] = rest;
	*n = Min(*n + 1, ESTIMATED_MAX);
}

/* The group's keys, if they have an index for these fields.  Lock held. */
static const KeyTable *
index_of(const Census *census)
{
	const GroupShare *g = strm_share(census->gt.t.ss, census->gt.name, census->gt.len, false);

	return has_backlog(g) ? keys_known(g, &census->options) : NULL;
}

/*
 * Does the index have at least nine in ten of the waiting jobs?  With two fields, a tenant's flood
 * may be spread over many short lines.
 */
static bool
is_indexed(const Census *census)
{
	const GroupTarget *gt = &census->gt;
	const StreamGroup *group;
	const KeyTable *t;
	bool		result;

	if (census->fields.second.len > 0 || !strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
		return false;
	group = group_find(&StrmArena, &gt->t.ss->stream, gt->name, gt->len);
	t = index_of(census);
	result = group != NULL && !group->uncounted &&
		(t != NULL ? t->nitems : 0) >= group_lag(&gt->t.ss->stream, group) / 10 * 9;
	strm_unlock(gt->t.ss);
	return result;
}

static void
consider_line(const Census *census, const Key *k, LineRest *rests, int *n)
{
	const LineTally *seen = hash_search(census->lines, &k->hash, HASH_FIND, NULL);
	int64		jobs = k->line.nitems - (seen != NULL ? seen->jobs : 0);

	if (jobs >= REST_MIN && (*n < ESTIMATED_MAX || jobs > rests[*n - 1].jobs))
		rank_line(rests, n, (LineRest) {jobs, line_middle(&StrmArena, &k->line).id});
}

/* Fill in up to ESTIMATED_MAX lines; there must be room for one more. */
static int
longest_lines(const Census *census, LineRest *rests)
{
	const GroupTarget *gt = &census->gt;
	uint64		after = 0;
	bool		more = true;
	int			n = 0;

	while (more && strm_lock(gt->t.ss, gt->t.id, LW_SHARED))
	{
		const KeyTable *t = index_of(census);
		const Key  *k = t != NULL ? key_after(t, after) : NULL;

		for (int i = 0; i < KEYS_AT_ONCE && k != NULL; i++, k = key_after(t, after))
		{
			after = k->hash;
			if (k->line.nitems >= REST_MIN)
				consider_line(census, k, rests, &n);
		}
		more = k != NULL;
		strm_unlock(gt->t.ss);
		strm_give_way(gt->t.ss);
	}
	return n;
}

static void
estimate_rest(Census *census)
{
	LineRest	rests[ESTIMATED_MAX + 1];
	int			n = longest_lines(census, rests);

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
	census->options = policy.options;
	key_fields(&policy.options, &census->fields);
	if (census->fields.first.len == 0)
		return busy;
	census->tallies = hash_create("stream busy keys", 256, &ctl,
								  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	ctl.entrysize = sizeof(LineTally);
	census->lines = hash_create("stream busy lines", 256, &ctl,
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
	hash_destroy(census->lines);
	qsort(busy.keys, busy.n, sizeof(BusyKey), busy_cmp);
	busy.n = (int) Min(busy.n, most);
	return busy;
}
