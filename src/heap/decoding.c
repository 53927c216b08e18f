/*
 * decoding.c
 *	  Keeping the truncation of our tables from breaking logical decoding.
 *
 * A new logical slot misses the catalog changes of a transaction that begins and makes them in the
 * first phase of the slot's creation, and commits in the second.  After a truncation, the slot then
 * fails on the table's next row ("could not map filenode"), and does so on every retry, whether or
 * not it publishes that table.  Checkpoints truncate too often to leave this to chance.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "replication/slot.h"

#include "heap/decoding.h"
#include "invariant.h"

static bool
is_being_created(ReplicationSlot *slot)
{
	bool		result;

	StrmAssert(LWLockHeldByMe(ReplicationSlotControlLock));
	if (!slot->in_use)
		return false;
	SpinLockAcquire(&slot->mutex);
	result = slot->data.database == MyDatabaseId && slot->data.confirmed_flush == InvalidXLogRecPtr;
	SpinLockRelease(&slot->mutex);
	return result;
}

bool
decoding_allows_truncation(void)
{
	bool		allowed = true;

	/* A slot that appears after this waits for the transaction in its first phase. */
	(void) GetTopTransactionId();

	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && allowed; i++)
		allowed = !is_being_created(&ReplicationSlotCtl->replication_slots[i]);
	LWLockRelease(ReplicationSlotControlLock);
	return allowed;
}
