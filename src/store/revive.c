/*
 * revive.c
 *	  Find transactions that are making a finished entry pending again.
 */
#include "postgres.h"

#include "store/revive.h"

/* Does the committed group keep delete_acked from removing the entry? */
static bool
is_referenced_by(SharedStream *ss, const GroupShare *g, StreamId id)
{
	const StreamGroup *group = group_find(&StrmArena, &ss->stream, g->name, g->name_len);
	PendingRecord r;

	return group != NULL &&
		(group_owes(&StrmArena, group, id) || pending_get(&StrmArena, &group->pending, id, &r));
}

static TransactionId
reviver_in(SharedStream *ss, const GroupShare *g, StreamId id, EngHandle own)
{
	Flight		f;

	if (!strm_flight_get(g, id, &f) || f.part == 0 || f.part == own ||
		is_referenced_by(ss, g, id))
		return InvalidTransactionId;
	return strm_part_waitfor(ss, STRM_PTR(Part, f.part));
}

TransactionId
strm_reviver(SharedStream *ss, StreamId id, EngHandle own)
{
	AssertLocked(ss);
	if ((ss->stream.limits.flags & LIMITS_DELETE_ACKED) == 0)
		return InvalidTransactionId;
	for (EngHandle h = ss->shares; h != 0; h = STRM_PTR(GroupShare, h)->next)
	{
		const GroupShare *g = STRM_PTR(GroupShare, h);
		TransactionId xid;

		/* Most queues have one group, which is the caller's, and none that is being created. */
		if (h == ss->shares && g->next == 0 && ss->stream.groups.nkeys < 2 && g->nclosing == 0)
			break;
		xid = reviver_in(ss, g, id, own);
		if (TransactionIdIsValid(xid))
			return xid;
	}
	return InvalidTransactionId;
}

TransactionId
strm_deleter(SharedStream *ss, const GroupShare *g, StreamId id, EngHandle own)
{
	EngHandle	by = strm_deleting_by(ss, id);
	Flight		f;

	if (by != 0 && by != own)
		return strm_part_waitfor(ss, STRM_PTR(Part, by));
	if ((ss->stream.limits.flags & LIMITS_DELETE_ACKED) == 0 || g == NULL ||
		is_referenced_by(ss, g, id) ||
		(strm_flight_get(g, id, &f) && f.part == own))
		return InvalidTransactionId;
	return strm_flight_other(ss, id, own);
}

TransactionId
strm_reviver_around(SharedStream *ss, const GroupShare *g, StreamId id, EngHandle own)
{
	AssertLocked(ss);
	/* A batch spans at most PENDING_BATCH entries that can be in flight. */
	for (int i = 0; i < PENDING_BATCH && sid_next(&id) && strm_flight_next(g, id, &id); i++)
	{
		TransactionId xid = reviver_in(ss, g, id, own);

		if (TransactionIdIsValid(xid))
			return xid;
	}
	return InvalidTransactionId;
}
