/*
 * visits.c
 *	  What one call remembers about each tenant from batch to batch.
 *
 * It is not in the tenants' records, where other calls would overwrite it between two batches.
 * Nothing may be allocated under the lock, so the table is static, and a call can outgrow it.
 */
#include "postgres.h"

#include "sched/sched_int.h"

#define SLOT_BITS	13
#define SLOTS		(1 << SLOT_BITS)
#define VISITS_MAX	(SLOTS / 4 * 3)

static Visit visits[SLOTS];
static uint64 owner;			/* the Skips.visits of the call that has the table */
static uint32 nvisits;

bool
has_room_for_visit(Collect *c)
{
	Skips	   *skips = &c->call->skips;
	uint32		given = c->call->given + chosen(c);

	/* Forgetting costs a walk over the same jobs, which must not go on without a delivery. */
	if (skips->visits == 0 || skips->visits != owner ||
		(nvisits >= VISITS_MAX && given > skips->visits_since))
	{
		skips->visits = ++owner;
		skips->visits_since = given;
		nvisits = 0;
	}
	return nvisits < VISITS_MAX;
}

Visit *
visit_of(const Collect *c, uint64 tenant, bool creates)
{
	uint32		slot = (tenant * UINT64CONST(0x9E3779B97F4A7C15)) >> (64 - SLOT_BITS);

	if (c->call->skips.visits != owner || owner == 0)
		return NULL;
	for (; visits[slot].owner == owner; slot = (slot + 1) % SLOTS)
		if (visits[slot].tenant == tenant)
			return &visits[slot];
	if (!creates)
		return NULL;
	StrmAssert(nvisits < VISITS_MAX);
	nvisits++;
	visits[slot] = (Visit) {.owner = owner, .tenant = tenant};
	return &visits[slot];
}
