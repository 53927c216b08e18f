/*
 * revive.c
 *	  Find transactions that are making a finished entry pending again.
 */
#include "postgres.h"

#include "store/revive.h"

static TransactionId
reviver_in(SharedStream *ss, const GroupShare *g, StreamId id, EngHandle own)
{
	const StreamGroup *group;
	PendingRecord r;
	Flight		f;

	if (!strm_flight_get(g, id, &f) || f.part == 0 || f.part == own)
		return InvalidTransactionId;
	group = group_find(&StrmArena, &ss->stream, g->name, g->name_len);
	if (group == NULL || group_owes(&StrmArena, group, id) ||
		pending_get(&StrmArena, &group->pending, id, &r))
		return InvalidTransactionId;
	return strm_part_waitfor(ss, STRM_PTR(Part, f.part));
}

TransactionId
strm_reviver(SharedStream *ss, StreamId id, EngHandle own)
{
	AssertLocked(ss);
	if ((ss->stream.limits.flags & LIMITS_DELETE_ACKED) == 0 || ss->stream.groups.nkeys < 2)
		return InvalidTransactionId;
	for (EngHandle h = ss->shares; h != 0; h = STRM_PTR(GroupShare, h)->next)
	{
		TransactionId xid = reviver_in(ss, STRM_PTR(GroupShare, h), id, own);

		if (TransactionIdIsValid(xid))
			return xid;
	}
	return InvalidTransactionId;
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
