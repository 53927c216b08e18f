/*
 * part_index.c
 *	  What a read must know of a stream's open transactions, without visiting each of them.
 *
 * Every read asks for the lowest reserved id, and whether anybody trims the stream or has it alone.
 * PartIndex has the answers.  It is right only if the fields of a Part that it sums up change in
 * the functions here, so assertion builds compare it with a walk whenever it is used.
 *
 * All functions need the stream's lock, exclusive where they change something.  None can fail.
 */
#include "postgres.h"

#include "store/memory.h"

#define PART(h)		STRM_PTR(Part, h)

/* --- changing a part --- */

static inline bool
is_closing(const Part *part)
{
	return part->exclusive || part->wants;
}

void
strm_part_set_exclusive(SharedStream *ss, EngHandle h, bool exclusive)
{
	AssertLockedExclusive(ss);
	ss->index.nclosing -= is_closing(PART(h));
	PART(h)->exclusive = exclusive;
	ss->index.nclosing += is_closing(PART(h));
}

void
strm_part_set_wants(SharedStream *ss, EngHandle h, bool wants)
{
	AssertLockedExclusive(ss);
	ss->index.nclosing -= is_closing(PART(h));
	PART(h)->wants = wants;
	ss->index.nclosing += is_closing(PART(h));
}

void
strm_part_set_trim(SharedStream *ss, EngHandle h, StreamId bound)
{
	AssertLockedExclusive(ss);
	ss->index.ntrimming -= !sid_is_zero(PART(h)->trim_to);
	PART(h)->trim_to = bound;
	ss->index.ntrimming += !sid_is_zero(bound);
}

/* Either can be 0, for an end of the list. */
static inline void
link_producers(PartIndex *index, EngHandle before, EngHandle after)
{
	*(before != 0 ? &PART(before)->next_producer : &index->first_producer) = after;
	*(after != 0 ? &PART(after)->prev_producer : &index->last_producer) = before;
}

/* A new reservation is above all others, so the search normally ends at once. */
static inline void
insert_producer(PartIndex *index, EngHandle h)
{
	EngHandle	before = index->last_producer;
	EngHandle	after = 0;

	for (; before != 0 && sid_cmp(PART(before)->min_id, PART(h)->min_id) > 0;
		 before = PART(before)->prev_producer)
		after = before;
	link_producers(index, before, h);
	link_producers(index, h, after);
}

static inline void
remove_producer(PartIndex *index, EngHandle h)
{
	link_producers(index, PART(h)->prev_producer, PART(h)->next_producer);
	if (index->top_producer == h)
		index->top_producer = 0;
}

void
strm_part_begin_producing(SharedStream *ss, EngHandle h, StreamId first)
{
	PART(h)->min_id = first;
	insert_producer(&ss->index, h);
}

void
strm_part_set_reserved(SharedStream *ss, EngHandle h, uint64 n, IdRange ids)
{
	Part	   *part = PART(h);
	bool		stays = part->reserved > 0 && n > 0 && sid_cmp(part->min_id, ids.lo) == 0;

	AssertLockedExclusive(ss);
	if (part->reserved > 0 && !stays)
		remove_producer(&ss->index, h);
	part->reserved = n;
	part->min_id = n > 0 ? ids.lo : STREAMID_MAX;
	part->max_id = n > 0 ? ids.hi : STREAMID_MIN;
	if (n > 0 && !stays)
		insert_producer(&ss->index, h);
	if (sid_cmp(part->max_id, ss->last_reserved) > 0)
		ss->last_reserved = part->max_id;
}

void
strm_part_unindex(SharedStream *ss, EngHandle h)
{
	if (PART(h)->reserved > 0)
		remove_producer(&ss->index, h);
	ss->index.nclosing -= is_closing(PART(h));
	ss->index.ntrimming -= !sid_is_zero(PART(h)->trim_to);
}

/* It falls when the highest reservation is given up.  Only then are the producers visited. */
void
strm_settle_last_reserved(SharedStream *ss)
{
	PartIndex  *index = &ss->index;

	if (sid_cmp(ss->last_reserved, ss->stream.last_id) <= 0)
		ss->last_reserved = ss->stream.last_id;
	else if (index->top_producer == 0 ||
			 sid_cmp(PART(index->top_producer)->max_id, ss->last_reserved) != 0)
	{
		ss->last_reserved = ss->stream.last_id;
		for (EngHandle h = index->first_producer; h != 0; h = PART(h)->next_producer)
		{
			if (sid_cmp(PART(h)->max_id, ss->last_reserved) <= 0)
				continue;
			ss->last_reserved = PART(h)->max_id;
			index->top_producer = h;
		}
	}
	if (CHECKS_INDEXES)
		strm_parts_check(ss, true);
}

/* --- asking --- */

/* The producer with the lowest id, other than `own`; 0: there is none. */
static inline EngHandle
lowest_producer(const SharedStream *ss, EngHandle own)
{
	EngHandle	h = ss->index.first_producer;

	AssertLocked(ss);
	if (CHECKS_INDEXES)
		strm_parts_check(ss, false);
	return h != 0 && h == own ? PART(h)->next_producer : h;
}

bool
strm_horizon(SharedStream *ss, EngHandle own, StreamId *id)
{
	EngHandle	h = lowest_producer(ss, own);

	*id = h != 0 ? PART(h)->min_id : STREAMID_MAX;
	return h != 0;
}

TransactionId
strm_reserved_upto(SharedStream *ss, EngHandle own, StreamId id)
{
	EngHandle	h = lowest_producer(ss, own);

	if (h == 0 || sid_cmp(PART(h)->min_id, id) > 0)
		return InvalidTransactionId;
	return strm_part_waitfor(ss, PART(h));
}

bool
strm_reserved_between(SharedStream *ss, EngHandle own, StreamId lo, StreamId hi)
{
	for (EngHandle h = lowest_producer(ss, own); h != 0 && sid_cmp(PART(h)->min_id, hi) < 0;
		 h = PART(h)->next_producer)
		if (h != own && sid_cmp(PART(h)->max_id, lo) > 0)
			return true;
	return false;
}

StreamId
strm_others_trim(const SharedStream *ss, EngHandle own)
{
	StreamId	bound = STREAMID_MIN;

	if (CHECKS_INDEXES)
		strm_parts_check(ss, false);
	if (ss->index.ntrimming == 0)
		return bound;
	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = PART(h)->next)
		if (h != own && sid_cmp(PART(h)->trim_to, bound) > 0)
			bound = PART(h)->trim_to;
	return bound;
}

/* --- checking --- */

void
strm_parts_check(const SharedStream *ss, bool settled)
{
	const PartIndex *index = &ss->index;
	StreamId	top = ss->stream.last_id;
	EngHandle	before = 0;
	uint32		nclosing = 0;
	uint32		ntrimming = 0;
	uint32		nproducers = 0;
	bool		has_holds = false;
	bool		has_top = index->top_producer == 0;

	AssertLocked(ss);
	for (EngHandle h = ss->parts; h != 0; h = PART(h)->next)
	{
		nclosing += is_closing(PART(h));
		ntrimming += !sid_is_zero(PART(h)->trim_to);
		nproducers += PART(h)->reserved > 0;
		has_holds = has_holds || PART(h)->on_primary;
		if (PART(h)->reserved > 0 && sid_cmp(PART(h)->max_id, top) > 0)
			top = PART(h)->max_id;
	}
	StrmAssert(nclosing == index->nclosing && ntrimming == index->ntrimming);
	for (EngHandle h = index->first_producer; h != 0; before = h, h = PART(h)->next_producer)
	{
		StrmAssert(nproducers > 0 && PART(h)->reserved > 0 && PART(h)->prev_producer == before);
		StrmAssert(before == 0 || sid_cmp(PART(before)->min_id, PART(h)->min_id) <= 0);
		nproducers--;
		has_top = has_top || h == index->top_producer;
	}
	StrmAssert(nproducers == 0 && index->last_producer == before && has_top);

	/* A standby hands out no ids. */
	StrmAssert(!settled || has_holds || sid_cmp(ss->last_reserved, top) == 0);
}
