/*
 * discard.c
 *	  Discarding dead jobs that are still in their stream.
 */
#include "postgres.h"

#include "command/discard.h"
#include "command/record_batch.h"

/* Rollbacks do not count, because xtake repeats an interrupted last attempt. */
static Verdict
decide_discard(Batch *b, StreamId id, const SeenRecord *r, uint64 *count, void *arg)
{
	/* A replay would deliver the job even without its record. */
	if (r == NULL || r->owned || overlay_undelivered(b->gp, b->base, id))
		return PASS_OVER;
	return record_is_parked(r) || batch_exhausted(b, r->count - r->attempts) ? TAKE : PASS_OVER;
}

int64
strm_group_discard(GroupTarget *gt, const StreamId *ids, int n)
{
	Gop			op = {.kind = GOP_ACK};
	Named		named = {.op = &op, .decide = decide_discard, .group_must_exist = true};

	return named_all(gt, ids, n, &named);
}
