/*
 * spare.c
 *	  Keeping one stream from taking the memory that the others need.
 *
 * The arena is larger than stream.memory by the *spare*.  Eviction and backpressure aim to keep
 * that part free.  When they cannot, a commit must leave as much free as its stream occupies, up
 * to the spare.  So a stream that has filled stream.memory gets none of the spare, the next one
 * that keeps growing gets half of it, and small streams go on.  No stream is compared with another.
 */
#include "postgres.h"

#include "store/memory.h"

/* Typical sizes, as in docs/configuration.md. */
#define PENDING_BYTES	24
#define TOMBSTONE_BYTES	32
#define KEY_BYTES		80
#define CONSUMER_BYTES	160
#define REASON_BYTES	256

uint64
strm_footprint(const SharedStream *ss, bool with_entries)
{
	const Stream *s = &ss->stream;
	uint64		bytes = s->shelf.removed.nkeys * TOMBSTONE_BYTES;

	AssertLocked(ss);
	if (with_entries)
		bytes += s->bytes + s->nodes.nkeys * sizeof(StreamNode) + s->idmp.npairs * KEY_BYTES;
	for (const StreamGroup *g = group_after(&StrmArena, s, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, s, g->name, g->name_len))
		bytes += sizeof(StreamGroup) + g->pending.n * PENDING_BYTES +
			g->consumers.nkeys * CONSUMER_BYTES + g->reasons.nkeys * REASON_BYTES;
	return bytes;
}

/* Do committed entries wait for just this transaction before they can be checkpointed? */
static bool
holds_entries(SharedStream *ss, EngHandle own)
{
	const Part *part = STRM_PTR(Part, own);
	StreamId	others;

	if (own == 0 || part->reserved == 0 || sid_cmp(part->min_id, ss->stream.last_id) > 0)
		return false;
	(void) strm_horizon(ss, own, &others);
	return sid_cmp(part->min_id, others) < 0;
}

bool
strm_leaves_enough(SharedStream *ss, EngHandle own, uint64 free, uint64 growth, bool with_entries)
{
	/* The rest pays for the larger arena's page map and reserve. */
	uint64		protected = strm_spare_size() / 8 * 7;
	uint64		footprint;

	if (free >= protected)
		return true;
	LWLockAcquire(&ss->lock, LW_SHARED);
	footprint = strm_footprint(ss, with_entries && !holds_entries(ss, own));
	strm_unlock(ss);
	return free >= footprint + growth;
}
