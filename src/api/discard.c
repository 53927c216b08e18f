/*
 * discard.c
 *	  Discarding and replacing dead jobs.
 *
 * As in a redrive, removing the parked record or the dead letter comes first and decides between
 * concurrent calls.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "api/discard.h"
#include "api/inspect.h"
#include "api/letter.h"
#include "api/produce.h"
#include "command/discard.h"

static int64
discard_letters(const GroupTarget *gt, const GroupPolicy *policy, const StreamId *ids, int n)
{
	Target		dead;
	Letter	   *letters;
	StreamId   *doomed;
	int			nletters;
	int			ndoomed = 0;
	int			at = 0;

	if (policy->dead_letter_len == 0 ||
		!strm_open_read(gt->t.db, policy->dead_letter, policy->dead_letter_len, PRIV_SELECT, &dead))
		return 0;
	nletters = letters_between(gt, &policy->options.origin, &dead, ids[0], ids[n - 1], &letters);
	doomed = palloc_extended(nletters * sizeof(StreamId), MCXT_ALLOC_HUGE);
	for (int i = 0; i < nletters; i++)
	{
		while (sid_cmp(ids[at], letters[i].id) < 0)
			at++;
		if (sid_cmp(ids[at], letters[i].id) == 0)
			doomed[ndoomed++] = letters[i].letter_id;
	}
	if (ndoomed == 0 ||
		!strm_open_write(gt->t.db, policy->dead_letter, policy->dead_letter_len, PRIV_DELETE,
						 &dead))
		return 0;
	return (int64) strm_delete(&dead, doomed, strm_sort_ids(doomed, ndoomed), REFS_DELETE, NULL);
}

/* The ids are sorted, and there is at least one. */
static int64
discard(GroupTarget *gt, const StreamId *ids, int n)
{
	int64		discarded = strm_group_discard(gt, ids, n);
	GroupPolicy policy;

	(void) strm_group_policy(gt, &policy);
	discarded += discard_letters(gt, &policy, ids, n);
	if (discarded == 0)
		letter_report_own_id(ERROR, gt, &policy, ids, n);
	return discarded;
}

int64
api_discard(GroupRef group, const StreamIds *ids)
{
	Db		   *db = strm_use("xdiscard()", true);
	IdsArg		sorted = sorted_ids(ids);
	GroupTarget gt;
	int64		discarded;

	open_group(db, group.key, group.name, PRIV_UPDATE, true, &gt);
	discarded = sorted.n > 0 ? discard(&gt, sorted.ids, sorted.n) : 0;
	if (discarded < sorted.n)
		ereport(NOTICE,
				(errmsg("some ids are not those of dead jobs of group \"%.*s\"",
						(int) gt.len, gt.name),
				 errhint("Use stream.xjob() to see the state of a job.")));
	return discarded;
}

static void
refuse_other_groups(GroupRef group)
{
	GroupView  *views;
	int			n = api_groups(group.key, &views);
	StringInfoData others;

	initStringInfo(&others);
	for (int i = 0; i < n; i++)
	{
		if (views[i].len != group.name.len ||
			memcmp(views[i].name, group.name.name, group.name.len) != 0)
			appendStringInfo(&others, "%s\"%.*s\"", others.len > 0 ? ", " : "",
							 (int) views[i].len, views[i].name);
	}
	if (others.len > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("other groups of stream \"%.*s\" would receive the corrected entry",
						(int) group.key.len, group.key.name),
				 errdetail("The other groups are: %s.", others.data),
				 errhint("Pass all_groups => true if they may process the job again.")));
}

StreamId
api_replace(GroupRef group, StreamId id, const StreamFields *fields, bool all_groups)
{
	AddOptions	options = {.db = strm_use("xreplace()", true), .no_create = true};
	GroupTarget gt;
	StreamId	added;

	open_group(options.db, group.key, group.name, PRIV_SELECT | PRIV_INSERT | PRIV_UPDATE, true,
			   &gt);
	if (discard(&gt, &id, 1) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("group \"%.*s\" has no dead job " UINT64_FORMAT "-" UINT64_FORMAT,
						(int) gt.len, gt.name, (uint64) id.ms, (uint64) id.seq),
				 errhint("Use stream.xjob() to see the state of a job.")));
	if (!all_groups)
		refuse_other_groups(group);
	if (api_add(group.key, fields, &options, &added) == ADD_NO_STREAM)
		strm_raise_missing(group.key.name, group.key.len);
	return added;
}

/* A stream does not know who sends it dead letters, so this goes by its newest entry. */
void
api_hint_discard(KeyArg key, const StreamIds *ids)
{
	Target		t;
	bool		readable;
	Reader	   *reader;
	NodeEntry	e;
	LetterSender sender;

	if (sorted_ids(ids).n == 0 ||
		!api_find(strm_use("xdel()", true), key, &t, &readable) || !readable)
		return;
	reader = reader_open(&t, STREAMID_MIN, STREAMID_MAX, true, 1);
	if (reader_next(reader, &e) && letter_sender(&e, &sender))
		ereport(NOTICE,
				(errmsg("dead-letter queue \"%.*s\" has no entry with such an id",
						(int) key.len, key.name),
				 errhint("To delete a dead letter by the id that xjobs shows, use xdiscard.")));
	reader_close(reader);
}
