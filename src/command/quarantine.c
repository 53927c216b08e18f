/*
 * quarantine.c
 *	  With fair_key, one key's failing job must not cost the other keys of its batch anything.
 *
 * A rollback does not say which job has caused it.  So:
 *
 *	1. When a batch of several keys is rolled back, its first attempts are not counted and get no
 *	   backoff.  Their lanes are quarantined instead.
 *	2. A quarantined lane shares no batch with another (fairwalk.c), and its rollbacks count.
 *	3. The quarantine ends when a first attempt of the lane commits.
 *
 * The rollback and the commit find the lane in the in-flight word (store/flight.c).  A read that
 * goes by id cannot follow rule 2, but rollbacks count there, too: none is ever free twice without
 * a commit in between.
 */
#include "postgres.h"

#include "command/choose.h"
#include "store/key_health.h"

bool
is_quarantined(const Collect *c, uint32 lane)
{
	const KeyHealth *health = key_health_of(c->g);

	return health != NULL && laneset_has(&health->quarantined, lane);
}

bool
any_quarantined(const Collect *c)
{
	const KeyHealth *health = key_health_of(c->g);

	return health != NULL && health->nquarantined > 0;
}

bool
may_join_batch(const Collect *c, uint32 lane)
{
	const Call *call = c->call;

	if (call->keeps_lane)
		return lane == call->first_lane;
	return !any_quarantined(c) || call->nlanes == 0 || lane == call->first_lane ||
		!(is_quarantined(c, lane) || is_quarantined(c, call->first_lane));
}

void
mark_first_attempts(Collect *c)
{
	AssertLockedExclusive(c->ss);

	/* These entries get no mark, so a lane that the breaker holds back must not join them later. */
	c->call->keeps_lane |= c->outage == OUTAGE_OPEN && c->call->nlanes == 1;
	if (c->call->nlanes > 1 ? key_health_get(c->g) == NULL : !any_quarantined(c))
		return;
	for (uint32 i = 0; i < c->nfresh; i++)
	{
		const Chosen *ch = &c->fresh[i];
		bool		quarantined = is_quarantined(c, ch->lane);

		if (ch->before == 0 && !ch->was_ours && (quarantined || c->call->nlanes > 1))
			strm_flight_mark(c->g, ch->record.id, ch->lane, !quarantined);
	}
}
