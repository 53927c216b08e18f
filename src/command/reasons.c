/*
 * reasons.c
 *	  Shortening failure reasons, and erasing those of removed entries.
 *
 * KEEPREF leaves an id pending, and its reason often quotes the entry.  Clearing a reason decides
 * nothing about a delivery, so the record is not put in flight and no consumer is waited for.
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "miscadmin.h"

#include "command/reasons.h"
#include "command/record_batch.h"
#include "shelf/away.h"
#include "store/reason_budget.h"

#define SHORT_REASON	40		/* bytes, with the ellipsis: fills a block of 96 */
#define ELLIPSIS		"..."

/* Collect ids from *from on.  False: that was all; otherwise *from is where to continue. */
static bool
collect_orphans(Batch *b, StreamId *from)
{
	uint32		met = 0;

	AssertLocked(b->p->ss);
	if (b->base == NULL)
		return false;
	for (EngHandle h = 0; (h = idtree_next(&StrmArena, &b->base->reasons, *from, h)) != 0;)
	{
		bool		exists;

		*from = STRM_PTR(IdNode, h)->key;
		if (met++ == b->room)
			return true;
		exists = merged_exists(b->p->ss, *from);
		if (away_missing())
			return true;
		if (!exists)
			(void) batch_put(b, *from, 0, TAKE, true, false);
	}
	return false;
}

void
strm_group_erase_reasons(GroupTarget *gt)
{
	StreamId	from = STREAMID_MIN;
	bool		more = true;

	while (more)
	{
		Batch		b;

		CHECK_FOR_INTERRUPTS();
		batch_begin(&b, gt, 0, BATCH);
		if (!batch_lock(&b))
			return;
		more = collect_orphans(&b, &from);
		batch_unlock(&b);
		note_reason(&b, "", 0);
		batch_end(&b);
	}
}

/* The length of the reason without its count of serialization failures. */
static uint32
message_length(const char *reason, uint32 len)
{
	uint32		line = strlen(CONFLICT_LINE);
	uint32		end = len;

	while (end > 0 && isdigit((unsigned char) reason[end - 1]))
		end--;
	return end >= line && memcmp(reason + end - line, CONFLICT_LINE, line) == 0 ? end - line : len;
}

/*
 * Omitting the reason would save more, but would make the job a suspect (sched/suspects.h).  This
 * keeps the start of the message, unless that is gone already: the middle would say nothing.
 */
char *
strm_short_reason(const NackSpec *spec, uint32 n)
{
	const char *reason = spec->reason;
	int			len = (int) spec->reason_len;
	int			message = (int) message_length(reason, len);
	int			room = SHORT_REASON - (int) strlen(ELLIPSIS);
	int			start = 0;

	if (message <= SHORT_REASON || strm_reasons_fit(n, len))
		return NULL;
	if (!spec->reason_is_end)
		return psprintf("%.*s" ELLIPSIS "%.*s", pg_mbcliplen(reason, message, room), reason,
						len - message, reason + message);
	while (message - start > room)
		start += pg_mblen(reason + start);
	return psprintf(ELLIPSIS "%.*s", len - start, reason + start);
}
