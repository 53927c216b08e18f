/*
 * sharing.c
 *	  For a front end that runs independent commands in one transaction.
 */
#include "postgres.h"

#include "api/common.h"
#include "api/sharing.h"
#include "xact/changeset.h"
#include "xact/gops.h"

/* The transaction's changes to a stream; NULL if there are none. */
static const Pend *
find_changes(KeyArg key)
{
	Db		   *db = strm_db_loaded();
	SharedStream *ss;
	int64		id;

	if (db == NULL || key.len > STREAM_NAME_MAX)
		return NULL;
	ss = strm_registry_find(db, key.name, key.len, &id);
	return ss != NULL ? pend_find(ss, id) : NULL;
}

bool
api_deletes_acked(KeyArg key)
{
	const Pend *p = find_changes(key);

	return p != NULL && pend_deletes_acked(p);
}

/* Is no committed entry undelivered, due again or timed out? */
static bool
is_drained(const SharedStream *ss, const StreamGroup *g)
{
	uint64		now = strm_now_ms();

	AssertLocked(ss);
	return !g->uncounted && group_lag(&ss->stream, g) == 0 && g->pending.oldest_released > now &&
		(g->retry == 0 || g->pending.oldest_owned > now - Min(g->retry, now));
}

/* What the transaction has released with xnack. */
typedef struct Releases
{
	uint64		entries;		/* counted up to FAILED_MAX */
	uint64		deliveries;		/* the most of any of those */
} Releases;

static Releases
count_releases(const Pend *p, const GroupPend *gp)
{
	Releases	releases = {0};

	for (int i = 0; gp != NULL && i < gp->nops; i++)
	{
		const GroupOp *listed = &p->gops[gp->ops[i]];
		Gop			op;

		if (!listed->nack || listed->kind != GOP_SET)
			continue;
		(void) gop_decode(&op, p->gop_bytes + listed->offset, p->gop_used - listed->offset);
		for (uint32 k = 0; k < op.nrecords; k++)
		{
			releases.deliveries = Max(releases.deliveries, gop_record(&op, k).count);
			if (++releases.entries == FAILED_MAX)
				return releases;
		}
	}
	return releases;
}

/* Reads see the backoff of such entries at once, but not the last attempt or an outage. */
static bool
releases_await_commit(const StreamGroup *g, Releases releases)
{
	uint64		failures = Min(g->outage.failures, g->pending.failed) + releases.entries;

	return (g->max_deliveries > 0 &&
			(releases.deliveries >= g->max_deliveries || releases.entries == FAILED_MAX)) ||
		(g->options.backoff.n > 0 && failures >= FAILED_MAX);
}

GroupOutlook
api_group_outlook(GroupRef group)
{
	const Pend *p = group.name.len <= GROUP_NAME_MAX ? find_changes(group.key) : NULL;
	GroupOutlook outlook = {0};
	const GroupPend *gp;
	const StreamGroup *g;
	Releases	releases;

	if (p == NULL)
		return outlook;
	gp = gpend_find(p, group.name.name, group.name.len);
	releases = count_releases(p, gp);
	if (!strm_lock(p->ss, p->id, LW_SHARED))
		return outlook;
	g = group_find(&StrmArena, &p->ss->stream, group.name.name, group.name.len);
	if (g != NULL)
	{
		outlook.unblocks = g->options.order_key.len > 0 || g->options.max_active > 0;
		outlook.drained = p->nentries == 0 && (gp == NULL || gp->nadmin == 0) &&
			is_drained(p->ss, g);
		outlook.reads_change = releases.entries > 0 &&
			(outlook.unblocks || releases_await_commit(g, releases));
		outlook.claims_change = releases.entries > 0 && g->options.max_active > 0;
	}
	strm_unlock(p->ss);
	return outlook;
}

bool
api_has_room(uint64 bytes)
{
	return strm_room_for(bytes);
}
