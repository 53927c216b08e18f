/*
 * usage.c
 *	  What occupies shared memory, and the error that says so.
 *
 * The figures cover all databases, so the error names no stream.
 */
#include "postgres.h"

#include "store/memory.h"

#define TOMBSTONE_BYTES	16		/* a low estimate */
#define PREPARED_HOLDER	(-1)	/* in place of a PID */

bool		strm_was_full;

typedef struct NodeUsage
{
	const Stream *stream;
	StreamId	save_below;		/* open transactions prevent saving from here on, */
	StreamId	evict_below;	/* and eviction */
	uint64		savable;
	uint64		tail;
	uint64		held;
} NodeUsage;

static bool
count_node(void *arg, StreamId master, const StreamNode *node)
{
	NodeUsage  *nodes = arg;
	uint64		bytes = arena_room(&StrmArena, (EngHandle) ((const char *) node - StrmArena.base));
	bool		saved = sid_cmp(master, nodes->stream->shelf.saved) <= 0;

	nodes->savable += nodes->tail;
	nodes->tail = 0;
	if (sid_cmp(node->last, nodes->evict_below) >= 0 ||
		(!saved && sid_cmp(node->last, nodes->save_below) >= 0))
		nodes->held += bytes;
	else if (!saved)
		nodes->tail = bytes;
	return true;
}

/* Set the bounds of `nodes`.  Returns the PID of the transaction that holds the most, or 0. */
static int
find_holder(const SharedStream *ss, NodeUsage *nodes)
{
	StreamId	least = STREAMID_MAX;
	int			pid = 0;

	AssertLocked(ss);
	nodes->save_below = nodes->evict_below = STREAMID_MAX;
	for (EngHandle h = ss->parts; h != 0; h = STRM_PTR(Part, h)->next)
	{
		const Part *part = STRM_PTR(Part, h);
		StreamId	from = part->reserved > 0 ? part->min_id : STREAMID_MAX;

		if (part->exclusive || part->wants)
			from = STREAMID_MIN;
		if (sid_cmp(from, nodes->save_below) < 0)
			nodes->save_below = from;
		if (sid_cmp(part->needs_from, nodes->evict_below) < 0)
			nodes->evict_below = part->needs_from;
		if (sid_cmp(part->needs_from, from) < 0)
			from = part->needs_from;
		if (sid_cmp(from, least) < 0)
		{
			least = from;
			pid = part->prepared != 0 ? PREPARED_HOLDER : part->pid;
		}
	}
	return pid;
}

/* Returns whether a checkpoint of the stream would free memory. */
static bool
count_stream(const SharedStream *ss, MemoryUsage *usage)
{
	const Stream *s = &ss->stream;
	NodeUsage	nodes = {.stream = s};
	int			pid = find_holder(ss, &nodes);

	usage->streams++;
	usage->tombstones += s->shelf.removed.nkeys;
	usage->idempotency_keys += s->idmp.npairs;
	for (const StreamGroup *g = group_after(&StrmArena, s, NULL, 0); g != NULL;
		 g = group_after(&StrmArena, s, g->name, g->name_len))
		usage->pending += g->pending.n;
	if (ss->broken || pg_atomic_read_u32(&STRM_PTR(Db, ss->db)->load) != LOAD_DONE)
		return false;

	stream_each_node(&StrmArena, s, count_node, &nodes);
	if (ss->folded != s->applied && !sid_is_zero(nodes.save_below) && strm_tidy_due(ss))
		nodes.savable += s->shelf.removed.nkeys * TOMBSTONE_BYTES;
	usage->savable += nodes.savable;
	usage->tails += nodes.tail;
	if (pid != 0)
		usage->held += nodes.held;
	if (pid != 0 && nodes.held > usage->most_held)
	{
		usage->most_held = nodes.held;
		usage->holder = pid;
	}
	return nodes.savable + nodes.tail > 0;
}

void
strm_memory_usage(MemoryUsage *usage)
{
	EngHandle	h;

	memset(usage, 0, sizeof(*usage));
	LWLockAcquire(strm_registry_lock(), LW_SHARED);
	h = StrmRegistry->places;
	LWLockRelease(strm_registry_lock());
	for (; h != 0; h = STRM_PTR(SharedStream, h)->next_place)
	{
		SharedStream *ss = STRM_PTR(SharedStream, h);
		Db		   *db = NULL;

		LWLockAcquire(&ss->lock, LW_SHARED);
		if (ss->state == SS_LIVE && count_stream(ss, usage))
			db = STRM_PTR(Db, ss->db);
		usage->streams += ss->state == SS_PROVISIONAL;
		usage->free_slots += ss->state == SS_FREE;
		strm_unlock(ss);
		if (db != NULL)
			usage->databases = list_append_unique_ptr(usage->databases, db);
	}
}

pg_noreturn static void
raise_full(const ArenaStats *stats, const char *cause, const char *hint)
{
	strm_was_full = true;
	ereport(ERROR,
			(errcode(ERRCODE_OUT_OF_MEMORY),
			 errmsg("shared memory for streams is full"),
			 errdetail("%s  %llu of %llu bytes are in use.", cause,
					   (unsigned long long) stats->used, (unsigned long long) stats->size),
			 errhint("%s, or raise stream.memory and restart the server.", hint)));
}

/* The cause is whatever accounts for the most bytes. */
void
strm_raise_full_for(uint64 needed)
{
	ArenaStats	stats;
	MemoryUsage usage;
	uint64		unsaved;
	uint64		committing;
	uint64		most;

	strm_memory_usage(&usage);
	arena_stats(&StrmArena, &stats);
	unsaved = usage.savable + usage.tails;
	committing = needed + stats.pages_charged * ARENA_PAGE;
	most = stats.used - Min(stats.used, unsaved + usage.held);
	most = Max(Max(most, committing), Max(unsaved, usage.held));

	if (most == committing)
		raise_full(&stats,
				   psprintf("This transaction and those that are committing need about %llu bytes.",
							(unsigned long long) committing),
				   "Use smaller transactions");
	if (most == usage.held && usage.holder == PREPARED_HOLDER)
		raise_full(&stats,
				   psprintf("A prepared transaction keeps %llu bytes in memory.",
							(unsigned long long) usage.most_held),
				   "Commit it or roll it back (see stream.activity)");
	if (most == usage.held)
		raise_full(&stats,
				   psprintf("The open transaction of process %d keeps %llu bytes in memory.",
							usage.holder, (unsigned long long) usage.most_held),
				   "End that transaction (see stream.activity)");
	if (most == unsaved && strm_fold_size == 0)
		raise_full(&stats,
				   psprintf("%llu bytes are not saved because stream.fold_size is 0.",
							(unsigned long long) unsaved),
				   "Run CALL stream.fold() in each database, set stream.fold_size");
	if (most == unsaved)
		raise_full(&stats,
				   psprintf("%llu bytes are waiting for a stream checkpoint.",
							(unsigned long long) unsaved),
				   "Check stream.folds in each database and max_worker_processes");
	if (usage.free_slots * sizeof(SharedStream) > most / 2)
		raise_full(&stats,
				   psprintf("The slots of %llu dropped streams are kept for new streams.",
							(unsigned long long) usage.free_slots),
				   "Restart the server to release them");
	raise_full(&stats,
			   psprintf("%llu streams with their groups, %llu pending entries, %llu tombstones "
						"and %llu idempotency keys cannot be evicted.",
						(unsigned long long) usage.streams, (unsigned long long) usage.pending,
						(unsigned long long) usage.tombstones,
						(unsigned long long) usage.idempotency_keys),
			   "Acknowledge pending entries, trim or drop streams");
}

void
strm_raise_full(void)
{
	strm_raise_full_for(0);
}
