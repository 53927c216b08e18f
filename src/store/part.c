/*
 * part.c
 *	  Transactions' parts in a stream: reservations, deletions, trims, groups.
 *
 * All functions need the stream's lock, exclusive where they change
 * something.  None waits, and only strm_part_new can lack memory.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/proc.h"

#include "store/memory.h"

EngHandle
strm_part_new(SharedStream *ss, TransactionId xid)
{
	EngHandle	h = arena_alloc(&StrmArena, sizeof(Part), ARENA_SHRINK);
	Part	   *p;

	AssertLockedExclusive(ss);
	if (h == 0)
		return 0;
	p = STRM_PTR(Part, h);
	memset(p, 0, sizeof(Part));
	p->procno = MyProcNo();
	p->pid = MyProcPid;
	p->xid = xid;
	p->holder = xid;
	p->min_id = STREAMID_MAX;
	p->max_id = STREAMID_MIN;
	p->min_deleting = p->needs_from = STREAMID_MAX;
	p->next = ss->parts;
	if (ss->parts != 0)
		STRM_PTR(Part, ss->parts)->prev = h;
	ss->parts = h;
	return h;
}

bool
strm_horizon(SharedStream *ss, EngHandle own, StreamId *id)
{
	bool		found = false;

	AssertLocked(ss);
	*id = STREAMID_MAX;
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
	{
		Part	   *p = STRM_PTR(Part, h);

		if (h == own || p->reserved == 0)
			continue;
		found = true;
		if (sid_cmp(p->min_id, *id) < 0)
			*id = p->min_id;
	}
	return found;
}

TransactionId
strm_reserved_upto(SharedStream *ss, EngHandle own, StreamId id)
{
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
	{
		Part	   *p = STRM_PTR(Part, h);

		if (h != own && p->reserved > 0 && sid_cmp(p->min_id, id) <= 0)
			return strm_part_waitfor(ss, p);
	}
	return InvalidTransactionId;
}

TransactionId
strm_part_waitfor(SharedStream *ss, Part *part)
{
	TransactionId xid = part->holder;

	if (part->numbered)
	{
		SpinLockAcquire(&ss->q_mutex);
		if (ss->q_head != 0)
			xid = STRM_PTR(TxRecord, STRM_PTR(ChangeSet, ss->q_head)->tx)->xid;
		SpinLockRelease(&ss->q_mutex);
	}
	return xid;
}

/* --- deletions --- */

bool
strm_deleting_begin(SharedStream *ss, EngHandle part, StreamId id)
{
	Part	   *p = STRM_PTR(Part, part);
	ArenaUse	use = arena_holding(ARENA_SHRINK, (uint64) p->ndeleting * TOMBSTONE_BYTES);
	uint8		key[16];

	AssertLockedExclusive(ss);
	sid_to_key(id, key);
	if (rax_insert(&StrmArena, &ss->stream.shelf.removed, key, 16, part, NULL, use) != ENG_OK)
		return false;
	p->ndeleting++;
	if (sid_cmp(id, p->min_deleting) < 0)
		p->min_deleting = id;
	return true;
}

void
strm_deleting_end(SharedStream *ss, EngHandle part, StreamId id)
{
	Part	   *p = STRM_PTR(Part, part);
	uint8		key[16];

	AssertLockedExclusive(ss);
	if (strm_deleting_by(ss, id) != part)
		return;
	sid_to_key(id, key);
	(void) rax_remove(&StrmArena, &ss->stream.shelf.removed, key, 16, NULL);
	if (--p->ndeleting == 0)
		p->min_deleting = STREAMID_MAX;
}

EngHandle
strm_deleting_by(const SharedStream *ss, StreamId id)
{
	uint8		key[16];
	uint64		value;

	AssertLocked(ss);
	if (ss->stream.shelf.removed.nkeys == 0)
		return 0;
	sid_to_key(id, key);
	return rax_find(&StrmArena, &ss->stream.shelf.removed, key, 16, &value) && !mark_is(value) ? value : 0;
}

/* Has the part an id there?  Its least one may have been taken back. */
static bool
deletes_below(const SharedStream *ss, EngHandle part, StreamId bound)
{
	uint8		key[16];
	uint64		value;
	RaxSeek		op = RAX_GE;

	for (sid_to_key(STRM_PTR(Part, part)->min_deleting, key);
		 rax_seek(&StrmArena, &ss->stream.shelf.removed, op, key, 16, key, NULL, &value) &&
		 sid_cmp(sid_from_key(key), bound) < 0;
		 op = RAX_GT)
		if (value == part)
			return true;
	return false;
}

EngHandle
strm_deleting_below(const SharedStream *ss, EngHandle own, StreamId bound)
{
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
		if (h != own && sid_cmp(STRM_PTR(Part, h)->min_deleting, bound) < 0 && deletes_below(ss, h, bound))
			return h;
	return 0;
}

/* --- which others there are --- */

static bool
is_kind(const Part *part, PartKind kind)
{
	switch (kind)
	{
		case PART_LEAVING:
			return part->dropping || part->renaming;
		case PART_EXCLUSIVE:
			return part->exclusive;
		case PART_CLOSING:
			return part->exclusive || part->wants;
		case PART_GRANTING:
			return part->granting;
		default:
			return !part->idle;
	}
}

TransactionId
strm_part_other(SharedStream *ss, EngHandle own, PartKind kind)
{
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
		if (h != own && is_kind(STRM_PTR(Part, h), kind))
			return strm_part_waitfor(ss, STRM_PTR(Part, h));
	return InvalidTransactionId;
}
