/*
 * reason_budget.c
 *	  Whether there is enough memory to store failure reasons in full.
 *
 * Reasons cannot be evicted, and are most of what a retrying job takes.  They fit while all data
 * that cannot be evicted, with the transaction's own reasons, is within a quarter of stream.memory.
 *
 * Counting that data visits every node in memory, so all sessions share the result.  While reasons
 * fit, it is renewed after a number of bytes, so that occasional failures never pay for a count.
 * While they do not, it is renewed by time, so that the first failure after an outage is complete.
 */
#include "postgres.h"

#include "access/xact.h"

#include "store/clock.h"
#include "store/memory.h"
#include "store/reason_budget.h"

#define BUDGET_PART		4		/* of stream.memory */
#define RECOUNT_PART	64
#define PAUSE_FACTOR	100		/* a count stays valid this many times as long as it took */
#define REASON_OVERHEAD 80		/* bytes besides the text */

/* Entries that only wait for a checkpoint count as evictable. */
static void
recount(ReasonBudget *budget)
{
	TimestampTz began = strm_monotonic_time();
	MemoryUsage usage;
	uint64		evictable;

	/* Meanwhile, other sessions use the old result. */
	pg_atomic_write_u64(&budget->requested, 0);
	pg_atomic_write_u64(&budget->valid_until, began + USECS_PER_SEC);

	strm_memory_usage(&usage);
	list_free(usage.databases);
	evictable = usage.evictable + usage.savable + usage.tails;
	pg_atomic_write_u64(&budget->unevictable, usage.used - Min(usage.used, evictable));
	pg_atomic_write_u64(&budget->valid_until,
						began + PAUSE_FACTOR * (strm_monotonic_time() - began));
}

static bool
has_room(ReasonBudget *budget, uint64 bytes)
{
	return pg_atomic_read_u64(&budget->unevictable) + bytes <= strm_memory_size() / BUDGET_PART;
}

bool
strm_reasons_fit(uint32 n, uint32 len)
{
	static TransactionId transaction;
	static uint64 uncommitted;
	ReasonBudget *budget = strm_reason_budget();
	uint64		bytes = (uint64) n * (len + REASON_OVERHEAD);
	TimestampTz valid_until = (TimestampTz) pg_atomic_read_u64(&budget->valid_until);
	bool		outdated;

	if (transaction != GetTopTransactionId())
		uncommitted = 0;
	transaction = GetTopTransactionId();

	if (has_room(budget, uncommitted + bytes))
		outdated = pg_atomic_read_u64(&budget->requested) > strm_memory_size() / RECOUNT_PART;
	else
		outdated = strm_monotonic_time() >= valid_until;
	if (outdated || valid_until == 0)
		recount(budget);

	/* Refused reasons age the count too, because their jobs still take memory. */
	pg_atomic_fetch_add_u64(&budget->requested, (int64) bytes);
	if (!has_room(budget, uncommitted + bytes))
		return false;
	uncommitted += bytes;
	return true;
}
