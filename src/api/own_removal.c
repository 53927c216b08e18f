/*
 * own_removal.c
 *	  Refusing a read of what its own statement has already removed.
 *
 * For ranges of entries, the reader does that when it meets one (own_view_refuse).
 */
#include "postgres.h"

#include "api/common.h"
#include "api/own_removal.h"
#include "xact/explicit.h"

uint64
api_statement_start(void)
{
	return statement_mark();
}

void
api_refuse_own_drop(KeyArg key, uint64 since)
{
	if (since != 0 && names_left_since(key.name, key.len, since))
		strm_raise_own_removal(key.name, key.len);
}

/* Returns false if the stream is missing. */
static bool
refuse_range(Db *db, KeyArg key, IdRange ids, uint64 since, Target *t)
{
	api_refuse_own_drop(key, since);
	if (!strm_open_read(db, key.name, key.len, 0, t))
		return false;
	if (t->pend != NULL && statement_removed_any(t->pend, ids, since))
		strm_raise_own_removal(key.name, key.len);
	return true;
}

/* A removed job has no state any more, so every removal in the range counts. */
void
api_refuse_own_jobs(const JobListing *listing, uint64 since)
{
	GroupTarget gt = {.name = listing->group.name.name, .len = listing->group.name.len};
	IdRange		ids = {listing->range.start, listing->range.stop};
	GroupView	group;
	Db		   *db;

	if (since == 0 || pend_clock(false) < since)
		return;
	db = strm_use("xjobs()", false);
	if (refuse_range(db, listing->group.key, ids, since, &gt.t) &&
		(listing->states & JOB_BIT(JOB_DEAD)) != 0 && strm_group_view(&gt, &group) &&
		group.dead_letter != NULL)
		(void) refuse_range(db, (KeyArg) {group.dead_letter, group.dead_letter_len},
							(IdRange) {STREAMID_MIN, STREAMID_MAX}, since, &gt.t);
}
