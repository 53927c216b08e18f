/*
 * retention.c
 *	  Deleting and trimming entries.
 */
#include "postgres.h"

#include "access/xact.h"

#include "api/common.h"
#include "api/retention.h"
#include "view/lost.h"
#include "xact/explicit.h"

bool
api_trim_spec(const TrimOptions *options, TrimSpec *spec)
{
	int64		maxlen = options->maxlen.value;
	int64		limit = options->limit.value;

	memset(spec, 0, sizeof(*spec));
	spec->by_len = options->maxlen.given;
	spec->by_id = options->minid != NULL;
	spec->approx = options->approx;
	spec->refs = options->refs;

	if (spec->by_len && spec->by_id)
		bad_option("maxlen and minid cannot be used together", NULL);
	if (maxlen < 0)
		bad_option("maxlen must not be negative", NULL);
	if (limit < 0)
		bad_option("trim_limit must not be negative", NULL);
	if (options->limit.given && limit > 0 && !spec->by_len && !spec->by_id)
		bad_option("trim_limit cannot be used without maxlen or minid", NULL);
	if (options->limit.given && !spec->approx)
		bad_option("trim_limit cannot be used in an exact trim", "Add approx => true.");
	if (!spec->by_len && !spec->by_id)
		return false;

	spec->maxlen = (uint64) maxlen;
	if (spec->by_id)
		spec->minid = streampos_id(options->minid, "minid");
	/* Redis' default limit of an approximate trim: a hundred nodes */
	spec->default_limit = spec->approx && !options->limit.given;
	if (options->limit.given)
		spec->limit = (uint64) limit;
	else if (spec->approx)
		spec->limit = strm_node_max_entries > 0
			? Min((uint64) strm_node_max_entries * 100, 1000000) : 10000;
	return true;
}

static TrimSpec
required_trim(const TrimSpec *trim)
{
	TrimSpec	spec;

	if (trim == NULL)
		bad_option("xtrim needs maxlen or minid", NULL);
	spec = *trim;
	spec.purge = spec.by_len && spec.maxlen == 0;
	return spec;
}

int64
api_trim(KeyArg key, const TrimSpec *trim)
{
	Db		   *db = strm_use("xtrim()", true);
	TrimSpec	spec = required_trim(trim);
	Target		t;

	if (!strm_open_write(db, key.name, key.len, PRIV_DELETE, &t))
		return 0;
	return (int64) strm_trim(&t, &spec, true);
}

/* For a removal that SQL has asked for.  40001. */
static bool
open_explicitly(Db *db, KeyArg key, Target *t)
{
	bool		found = strm_open_write(db, key.name, key.len, PRIV_DELETE, t);

	lost_check_name(t, found);
	return found;
}

static uint64
trim_explicitly(Target *t, const TrimSpec *spec)
{
	StreamId	from = t->pend->trim_to;
	Target		opened = *t;
	uint64		n = trim_for(REMOVED_BY_CALL, t, spec);

	lost_check_moved(&opened);
	if (spec->by_id)
		lost_after_trim_to(t, from, spec->minid);
	else
		lost_after_trim_length(t, from, spec->maxlen);
	return n;
}

/* If the name passes to another stream meanwhile, the snapshot needs a new look at that one. */
int64
api_trim_explicitly(KeyArg key, const TrimSpec *trim)
{
	Db		   *db = strm_use("xtrim()", true);
	TrimSpec	spec = required_trim(trim);
	int64		tried = 0;
	uint64		n = 0;
	Target		t;
	View		v;

	spec.seen = &v.cursor_hi;
	while (n == 0 && open_explicitly(db, key, &t) && t.id != tried)
	{
		tried = t.id;
		if (view_take(&t, &v))
			n = trim_explicitly(&t, &spec);
		else
			lost_check_moved(&t);
	}
	return (int64) n;
}

uint64
trim_for(RemovalCause cause, Target *t, const TrimSpec *spec)
{
	RemovalStart start = explicit_begin(t->pend);
	uint64		trimmed = strm_trim(t, spec, cause != REMOVED_BY_APPEND);

	explicit_end(t->pend, &start, cause);
	return trimmed;
}

uint64
delete_for(RemovalCause cause, Target *t, const StreamId *ids, int n, Refs refs, int32 *results)
{
	RemovalStart start = explicit_begin(t->pend);
	uint64		deleted = strm_delete(t, ids, n, refs, results);

	explicit_end(t->pend, &start, cause);
	return deleted;
}

static uint64
delete_explicitly(Target *t, const StreamId *ids, int n, Refs refs, int32 *results)
{
	Target		opened = *t;
	uint64		deleted;

	if (results == NULL && IsolationUsesXactSnapshot())
		results = no_results(n);
	deleted = delete_for(REMOVED_BY_CALL, t, ids, n, refs, results);
	lost_check_moved(&opened);
	if (IsolationUsesXactSnapshot())
		lost_after_delete(t, ids, results, n);
	return deleted;
}

int64
api_delete(KeyArg key, const StreamIds *ids)
{
	Db		   *db = strm_use("xdel()", true);
	IdsArg		a = sorted_ids(ids);
	Target		t;

	if (a.n == 0 || !open_explicitly(db, key, &t))
		return 0;
	return (int64) delete_explicitly(&t, a.ids, a.n, REFS_DELETE, NULL);
}

int32 *
api_delete_each(KeyArg key, const StreamIds *ids, Refs refs, bool is_explicit)
{
	Db		   *db = strm_use("xdelex()", true);
	IdRounds	r = id_rounds(ids);
	int32	   *results = no_results(r.ngiven);
	int32	   *deleted = no_results(r.n);
	Target		t;

	if (r.n > 0 && (is_explicit ? open_explicitly(db, key, &t)
					: strm_open_write(db, key.name, key.len, PRIV_DELETE, &t)))
		do
		{
			(void) (is_explicit ? delete_explicitly(&t, r.ids, r.n, refs, deleted)
					: delete_for(REMOVED_IMPLICITLY, &t, r.ids, r.n, refs, deleted));
			for (int i = 0; i < r.n; i++)
				results[r.place[i]] = deleted[i];
		} while (next_round(&r));
	return results;
}
