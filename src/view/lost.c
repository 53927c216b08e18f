/*
 * lost.c
 *	  Removing entries that the snapshot sees, but that others have removed first.
 *
 * Such a removal changes nothing in the stream, so it is on none of the transaction's lists.  Like
 * a row's deletion, it counts from the next command on, unless its subtransaction has aborted.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "view/lost.h"
#include "view/past.h"
#include "view/reader.h"
#include "xact/pend.h"

#define SCAN_BUCKETS	256

/* Ids in which the stream has no entry that the transaction sees. */
typedef struct Hidden
{
	int64		stored_id;
	IdRange		ids;
	TransactionId xid;
	CommandId	command;
} Hidden;

typedef struct Scanned
{
	struct Scanned *next;
	int64		stored_id;
} Scanned;

typedef struct LostState
{
	MemoryContextCallback at_end;
	Hidden	   *hidden;
	int			nhidden;
	int			hidden_cap;
	Scanned    *scanned[SCAN_BUCKETS];
} LostState;

static LostState *state;		/* in the transaction's context; or NULL */

static void
forget_state(void *arg)
{
	state = NULL;
}

static LostState *
get_state(void)
{
	if (state == NULL)
	{
		state = MemoryContextAllocZero(TopTransactionContext, sizeof(LostState));
		state->at_end.func = forget_state;
		MemoryContextRegisterResetCallback(TopTransactionContext, &state->at_end);
	}
	return state;
}

/* --- scanned streams --- */

/* The link that leads to the stream, or the last of its bucket. */
static Scanned **
find_scanned(const Target *t)
{
	Scanned   **link = &get_state()->scanned[(uint64) t->stored_id % SCAN_BUCKETS];

	while (*link != NULL && (*link)->stored_id != t->stored_id)
		link = &(*link)->next;
	return link;
}

static bool
was_scanned(const Target *t)
{
	return state != NULL && *find_scanned(t) != NULL;
}

void
lost_note_scan(const Target *t)
{
	Scanned   **link;

	if (!IsolationUsesXactSnapshot() || t->ss == NULL || *(link = find_scanned(t)) != NULL)
		return;
	*link = MemoryContextAllocZero(TopTransactionContext, sizeof(Scanned));
	(*link)->stored_id = t->stored_id;
}

/* --- refusing --- */

pg_noreturn static void
raise_lost(const Target *t, const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
			 errmsg("could not serialize access due to concurrent removal from stream \"%.*s\"",
					(int) t->len, t->name),
			 errdetail_internal("%s", detail),
			 errhint("Retry the transaction.")));
}

pg_noreturn static void
raise_moved(const Target *t)
{
	raise_lost(t, "Another transaction has dropped or renamed the stream.");
}

void
lost_check_name(const Target *t, bool found)
{
	if (IsolationUsesXactSnapshot() && past_name_is_lost(t, GetActiveSnapshot(), found))
		raise_moved(t);
}

void
lost_check_moved(const Target *opened)
{
	bool		stays;

	if (opened->ours || !IsolationUsesXactSnapshot())
		return;
	if (!strm_lock(opened->ss, opened->id, LW_SHARED))
		raise_moved(opened);
	stays = opened->ss->state != SS_DROPPED &&
		strm_bears_name(opened->ss, opened->name, opened->len);
	strm_unlock(opened->ss);
	if (!stays)
		raise_moved(opened);
}

bool
lost_open(Db *db, const char *name, uint32 len, Target *t)
{
	bool		found;

	if (!IsolationUsesXactSnapshot())
		return false;
	found = strm_open_read(db, name, len, PRIV_DAMAGED, t);
	lost_check_name(t, found);
	return found && !t->corrupt;
}

void
lost_refuse(const Target *t, Snapshot snap, IdRange ids)
{
	if (IsolationUsesXactSnapshot() && stream_lacks(t, snap, ids))
		raise_lost(t, "Another transaction has removed some of the same entries.");
}

void
lost_after_drop(const Target *opened)
{
	lost_check_moved(opened);
	if (was_scanned(opened))
		lost_refuse(opened, GetActiveSnapshot(), (IdRange) {STREAMID_MIN, STREAMID_MAX});
}

/* --- hiding --- */

static void
hide(const Target *t, IdRange ids)
{
	LostState  *s = get_state();
	Hidden		hidden = {t->stored_id, ids, GetCurrentTransactionId(), GetCurrentCommandId(true)};

	GROW_IN(TopTransactionContext, s->hidden, s->nhidden, s->hidden_cap, 1);
	APPEND(s->hidden, s->nhidden, s->hidden_cap) = hidden;
}

bool
lost_hides_any(void)
{
	return state != NULL && state->nhidden > 0;
}

void
lost_drop_hidden(const Target *t, Snapshot snap, uint8 *lp, StreamId master)
{
	IdRange		ids = {master, node_last(lp, master)};

	CHECK_FOR_INTERRUPTS();
	for (const Hidden *h = state->hidden; h < state->hidden + state->nhidden; h++)
		if (h->stored_id == t->stored_id && ids_overlap(h->ids, ids) &&
			h->command < snap->curcid && TransactionIdIsCurrentTransactionId(h->xid))
			(void) node_delete_range(lp, master, h->ids.lo, h->ids.hi);
}

static bool
may_have_lost(const Target *t, StreamId from)
{
	return IsolationUsesXactSnapshot() && stream_may_lack(t, GetActiveSnapshot(), from);
}

void
lost_after_delete(const Target *t, const StreamId *ids, const int32 *results, int n)
{
	for (int i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		if (results[i] >= 0 || !may_have_lost(t, ids[i]))
			continue;
		if (was_scanned(t))
			lost_refuse(t, GetActiveSnapshot(), (IdRange) {ids[i], ids[i]});
		else
			hide(t, (IdRange) {ids[i], ids[i]});
	}
}

/* Hides the ids up to this one, as far as the transaction has left no entry there. */
static void
hide_upto(Target *t, StreamId last)
{
	Reader	   *r = reader_open(t, STREAMID_MIN, last, false, 1);
	NodeEntry	e;

	if (reader_next(r, &e))
	{
		last = e.id;
		(void) sid_prev(&last);
	}
	reader_close(r);
	hide(t, (IdRange) {STREAMID_MIN, last});
}

void
lost_after_trim_to(Target *t, StreamId from, StreamId minid)
{
	if (t->pend != NULL && sid_cmp(t->pend->trim_to, minid) > 0)
		minid = t->pend->trim_to;
	if (!sid_prev(&minid) || !may_have_lost(t, from))
		return;
	if (was_scanned(t))
		lost_refuse(t, GetActiveSnapshot(), (IdRange) {from, minid});
	else
		hide_upto(t, minid);
}

/* The trim has counted the stream's entries.  Of the snapshot's, it would have removed more. */
void
lost_after_trim_length(Target *t, StreamId from, uint64 maxlen)
{
	IdRange		all = {STREAMID_MIN, STREAMID_MAX};
	StreamId	minid = STREAMID_MIN;
	uint64		n;
	OwnView		own;
	Reader	   *r;
	NodeEntry	e;

	if (!may_have_lost(t, from))
		return;
	n = scan_count(t, GetActiveSnapshot(), all);
	own_view(t, &own);
	r = reader_open_scan(t, GetActiveSnapshot(), &own, all, false, 0, true);
	for (; n > maxlen && reader_next(r, &e); n--)
	{
		minid = e.id;
		(void) sid_next(&minid);
	}
	reader_close(r);
	lost_after_trim_to(t, from, minid);
}

void
lost_after_truncate(Target *t)
{
	if (may_have_lost(t, STREAMID_MIN))
		hide_upto(t, STREAMID_MAX);
}
