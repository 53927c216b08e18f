/*
 * explicit.c
 *	  Which of a transaction's removals are explicit, and which its running statement has made.
 */
#include "postgres.h"

#include "access/xact.h"

#include "xact/explicit.h"
#include "xact/gops.h"

RemovalStart
explicit_begin(const Pend *p)
{
	return (RemovalStart) {p->id, pend_clock(false), p->trim_to};
}

void
explicit_end(Pend *p, const RemovalStart *start)
{
	StreamId	from;

	if (p == NULL)
		return;
	for (int i = p->ndels - 1; i >= 0 && p->dels[i].clock > start->clock; i--)
		p->dels[i].is_explicit = true;
	from = p->id == start->stream ? start->trim_to : STREAMID_MIN;
	if (sid_cmp(from, p->trim_to) >= 0)
		return;
	PEND_GROW(p->explicit_trims, p->nexplicit_trims, p->explicit_trims_cap, 1);
	APPEND(p->explicit_trims, p->nexplicit_trims, p->explicit_trims_cap) = (ExplicitTrim) {
		from, p->trim_to, pend_clock(true), GetCurrentSubTransactionId(), GetCurrentTransactionId()
	};
}

/* A transaction that reads through a group or acknowledges is a consumer, whatever it calls. */
static bool
consumes(const Pend *p)
{
	for (int i = 0; i < p->ngops; i++)
	{
		if (p->gops[i].kind == GOP_ACK || p->gops[i].kind == GOP_DELIVER)
			return true;
	}
	return false;
}

bool
explicit_range(const Pend *p, bool all, IdRange *ids)
{
	StreamId	trim_to = p->nexplicit_trims > 0 ? p->explicit_trims[p->nexplicit_trims - 1].to
		: STREAMID_MIN;
	int			ndels = consumes(p) ? 0 : p->ndels;

	*ids = (IdRange) {STREAMID_MIN, all ? p->trim_to : trim_to};
	if (!sid_prev(&ids->hi))
		*ids = (IdRange) {STREAMID_MAX, STREAMID_MIN};
	for (int i = 0; i < ndels; i++)
	{
		const Deletion *d = &p->dels[i];

		if (!(all || d->is_explicit) || d->own || (d->flags & STREAM_DEL_RECORDS) != 0)
			continue;
		if (sid_cmp(d->id, ids->lo) < 0)
			ids->lo = d->id;
		if (sid_cmp(d->id, ids->hi) > 0)
			ids->hi = d->id;
	}
	return sid_cmp(ids->lo, ids->hi) <= 0;
}

StreamId
statement_trims_from(const Pend *p, uint64 since, StreamId from)
{
	for (int i = p->nexplicit_trims - 1; i >= 0 && p->explicit_trims[i].clock >= since; i--)
	{
		if (sid_cmp(p->explicit_trims[i].from, from) < 0)
			from = p->explicit_trims[i].from;
	}
	return from;
}

static bool
trims_any(const Pend *p, IdRange ids, uint64 since, uint64 until)
{
	for (int i = p->nexplicit_trims - 1; i >= 0 && p->explicit_trims[i].clock >= since; i--)
	{
		const ExplicitTrim *trim = &p->explicit_trims[i];

		if (trim->clock <= until && sid_cmp(trim->from, ids.hi) <= 0 &&
			sid_cmp(ids.lo, trim->to) < 0)
			return true;
	}
	return false;
}

/* Retention deletes single entries where it must leave others between them. */
static bool
deletes_any(const Pend *p, IdRange ids, uint64 since, uint64 until)
{
	for (int i = p->ndels - 1; i >= 0 && p->dels[i].clock >= since; i--)
	{
		const Deletion *d = &p->dels[i];

		if (d->clock <= until && (d->is_explicit || (d->flags & STREAM_DEL_TRIM) == 0) &&
			!d->again && sid_cmp(ids.lo, d->id) <= 0 && sid_cmp(d->id, ids.hi) <= 0)
			return true;
	}
	return false;
}

bool
statement_removed(const Pend *p, StreamId id, uint64 since, uint64 until)
{
	IdRange		ids = {id, id};

	return !pend_deleted_by(p, id, since - 1) &&
		(trims_any(p, ids, since, until) || deletes_any(p, ids, since, until));
}

bool
statement_removed_any(const Pend *p, IdRange ids, uint64 since)
{
	return trims_any(p, ids, since, PG_UINT64_MAX) || deletes_any(p, ids, since, PG_UINT64_MAX);
}
