/*
 * retention.c
 *	  Deleting and trimming entries.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/retention.h"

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

int64
api_trim(KeyArg key, const TrimSpec *trim)
{
	Db		   *db = strm_use("xtrim()", true);
	Target		t;
	TrimSpec	purge;

	if (trim == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("xtrim needs maxlen or minid")));
	if (!strm_open_write(db, key.name, key.len, PRIV_DELETE, &t))
		return 0;
	purge = *trim;
	purge.purge = trim->by_len && trim->maxlen == 0;
	return (int64) strm_trim(&t, &purge, true);
}

int64
api_delete(KeyArg key, const StreamIds *ids)
{
	Db		   *db = strm_use("xdel()", true);
	IdsArg		a = sorted_ids(ids);
	Target		t;

	if (a.n == 0 || !strm_open_write(db, key.name, key.len, PRIV_DELETE, &t))
		return 0;
	return (int64) strm_delete(&t, a.ids, a.n, REFS_DELETE, NULL);
}

int32 *
api_delete_each(KeyArg key, const StreamIds *ids, Refs refs)
{
	Db		   *db = strm_use("xdelex()", true);
	IdRounds	r = id_rounds(ids);
	int32	   *results = no_results(r.ngiven);
	int32	   *deleted = no_results(r.n);
	Target		t;

	if (r.n > 0 && strm_open_write(db, key.name, key.len, PRIV_DELETE, &t))
		do
		{
			(void) strm_delete(&t, r.ids, r.n, refs, deleted);
			for (int i = 0; i < r.n; i++)
				results[r.place[i]] = deleted[i];
		} while (next_round(&r));
	return results;
}
