/*
 * key_summary.c
 *	  How a group's order key is doing.
 */
#include "postgres.h"

#include "api/key_summary.h"
#include "store/backlog.h"

KeySummary
api_key_summary(const GroupTarget *gt, const OrderKey *key)
{
	SharedStream *ss = gt->t.ss;
	KeySummary	summary = {0};
	const GroupShare *g;

	if (!strm_lock(ss, gt->t.id, LW_SHARED))
		return summary;
	g = strm_share(ss, gt->name, gt->len, false);
	if (g != NULL && order_key_equal(&g->lanes_key, key))
	{
		const StreamGroup *group = group_find(&StrmArena, &ss->stream, gt->name, gt->len);
		const Backlog *b = backlog_of(g);

		summary.stats = g->key_stats;
		summary.index_bytes = b != NULL ? b->accounted : 0;
		summary.throttled = group != NULL && (backlog_lacks_gaps(g, group) ||
											  backlog_lacks_index(g, group));
	}
	strm_unlock(ss);
	return summary;
}
