/*
 * check.c
 *	  Verifying streams, in memory and in the tables.
 *
 * In memory the stream's lock is held, shared; the tables are read without it.
 * A row that the server cannot read is an error there, and becomes a row of the
 * answer here.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "api/common.h"
#include "api/maintain.h"
#include "load/load.h"
#include "shelf/lag.h"
#include "store/crash_guard.h"
#include "shelf/save.h"
#include "store/due.h"
#include "store/yield.h"

typedef struct Check
{
	ProblemReport report;
	void	   *arg;
	KeyArg		key;			/* name NULL: it concerns no stream alone */
	SavedCheck	saved;
	Target	   *target;
	bool		found;			/* a problem of this stream */
} Check;

static void
tell(void *arg, const char *place, const char *problem)
{
	Check	   *c = arg;

	c->found = true;
	c->report(c->arg, c->key, place, problem);
}

/* Call work; false: damage has ended it, which was told. */
static bool
reads(Check *c, void (*work) (void *arg), void *arg)
{
	ErrorData  *error = strm_try(work, arg);
	int			class;

	if (error == NULL)
		return true;
	class = ERRCODE_TO_CATEGORY(error->sqlerrcode);
	if (class != ERRCODE_TO_CATEGORY(ERRCODE_DATA_CORRUPTED) &&
		class != ERRCODE_TO_CATEGORY(ERRCODE_SYSTEM_ERROR))
		ReThrowError(error);
	tell(c, "tables", error->detail == NULL ? error->message
		 : psprintf("%s: %s", error->message, error->detail));
	FreeErrorData(error);
	return false;
}

static void
use(void *arg)
{
	*(Db **) arg = strm_use("xcheck", false);
}

static void
read_whole(void *arg)
{
	saved_whole(arg);
}

static void
read_saved(void *arg)
{
	saved_check(arg);
}

static void
read_evicted(void *arg)
{
	Check	   *c = arg;

	if (!away_rows_fit(c->target->ss, c->target->id))
		tell(c, "memory", "the counts of evicted entries disagree with the segment rows");
}

/*
 * Verifies one stream in memory and then in the tables, and reports its problems with tell().
 * Takes the stream's lock in shared mode, and skips a stream that has been dropped.  One whose
 * stored id is at most `complete` must have a stored state.
 */
static void
check_stream(Check *c, Target *t, int64 complete)
{
	SavedCheck *saved = &c->saved;
	const char *problem;
	const char *miscounted = NULL;
	Relation	shelf;
	Relation	state;

	c->target = t;
	c->found = false;
	strm_give_way(t->ss);
	if (!strm_lock(t->ss, t->id, LW_SHARED))
		return;
	problem = t->ss->broken ? "the stream was found corrupt and is refused; see the server's log"
		: stream_check(&StrmArena, &t->ss->stream);
	if (problem == NULL)
		problem = due_check(t->ss);
	*saved = (SavedCheck) {
		.stream_id = t->ss->stored_id,
		.has_state = t->ss->has_state || t->ss->stored_id <= complete,
		.tell = tell, .arg = c
	};
	strm_unlock(t->ss);
	/* where rows are damaged, that is told below */
	if (problem == NULL)
		do
		{
			strm_give_way(t->ss);
			if (!strm_lock(t->ss, t->id, LW_SHARED))
				return;
			miscounted = merged_check_lags(t->ss);
			strm_unlock(t->ss);
		} while (miscounted == NULL && away_try_fetch(1) == AWAY_FETCHED);
	if (problem != NULL || miscounted != NULL)
		tell(c, "memory", problem != NULL ? problem : miscounted);
	/* Decoding its state may be what crashes. */
	if (crash_guard_tripped(t->db, saved->stream_id))
		return;

	/* The locks come before the snapshot, which both tables must share (heap/rewrite.h). */
	shelf = strm_table_open(TABLE_SHELF, AccessShareLock);
	state = strm_table_open(TABLE_STATE, AccessShareLock);
	PushActiveSnapshot(GetLatestSnapshot());
	while (!reads(c, read_saved, saved) && saved->passable)
		;
	/* Memory can be wrong although the last checkpoint is right. */
	if (!c->found)
		(void) reads(c, read_evicted, c);
	PopActiveSnapshot();
	table_close(state, AccessShareLock);
	table_close(shelf, AccessShareLock);
}

void
api_check(KeyArg key, ProblemReport report, void *arg)
{
	Db		   *db;
	bool		all = key.name == NULL;
	bool		monitor = has_privs_of_role(GetUserId(), ROLE_PG_MONITOR);
	MemoryContext context;
	Check		c = {.report = report, .arg = arg};
	SavedWhole	whole = {0};
	KeyArg	   *keys = &key;
	int			nkeys = 1;

	/* where the streams cannot be loaded there is nothing else to look at */
	if (!reads(&c, use, &db))
		return;
	if (all)
		nkeys = streams_allowed(db, PRIV_SELECT, 0, &keys);
	(void) reads(&c, read_whole, &whole);
	context = AllocSetContextCreate(CurrentMemoryContext, "stream xcheck", ALLOCSET_DEFAULT_SIZES);
	for (int i = 0; i < nkeys; i++)
	{
		MemoryContext before = MemoryContextSwitchTo(context);
		Target		t;

		CHECK_FOR_INTERRUPTS();
		c.key = keys[i];
		if (strm_open_read(db, c.key.name, c.key.len, (monitor ? 0 : PRIV_SELECT) | PRIV_DAMAGED,
						   &t))
			check_stream(&c, &t, whole.complete);
		else if (!all)
			strm_raise_missing(c.key.name, c.key.len);
		MemoryContextSwitchTo(before);
		MemoryContextReset(context);
	}
	MemoryContextDelete(context);
}
