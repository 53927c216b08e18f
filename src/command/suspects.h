/*
 * suspects.h
 *	  Entries that may have killed their worker.
 *
 * An entry is a suspect if its last attempt ended without a reported outcome: the visibility
 * timeout passed, or the transaction rolled back.  A process that runs many jobs must run no two
 * suspects at once, or they die together at every attempt.  It must not even hold one that has to
 * wait, because a crash would cost that one an attempt too.  So the read leaves suspects out.
 *
 * A suspect's last attempt must run with no other job beside it.  An entry whose last attempt was
 * interrupted is thus dead only if it was a suspect already.  Otherwise it repeats that attempt,
 * unless that was its only one and was not rolled back.
 */
#ifndef STREAM_COMMAND_SUSPECTS_H
#define STREAM_COMMAND_SUSPECTS_H

#include "command/collect.h"

typedef enum SuspectMode
{
	SUSPECTS_REPORT,			/* deliver no entry whose turn comes after a suspect's */
	SUSPECTS_SKIP,				/* deliver all other entries */
	SUSPECTS_TAKE				/* deliver only suspects with at most max_deliveries */
} SuspectMode;

/* Why an attempt has no outcome. */
typedef enum Interruption
{
	NOT_INTERRUPTED,
	INTERRUPTED_TIMEOUT,
	INTERRUPTED_ROLLBACK
} Interruption;

typedef struct Suspects
{
	SuspectMode mode;
	uint64		max_deliveries;
	bool		auto_ack;		/* a delivery commits only together with its outcome */
	uint64		fewest;			/* result: deliveries among those left out; 0: there was none */
	bool		alone;			/* result: the next attempt of that one is its last */

	/* private: those that the read may have delivered, parked or put into backoff */
	int			nnoted;
	struct
	{
		StreamId	id;
		Interruption cause;
	}			noted[ASIDE_MAX];
} Suspects;

/*
 * For a read with ReadSpec.suspects, under the stream's lock.  count is the entry's deliveries,
 * and r its pending record or NULL.  The first says whether an entry that has used up its attempts
 * repeats the last.  The second says whether an entry that is due must be left out, and may end the
 * batch.  The third is called for one that is parked or backing off.
 */
extern bool suspects_pardon(const Collect *c, const Flight *f, uint64 count, const SeenRecord *r);
extern bool suspects_withhold(Collect *c, StreamId id, const Flight *f, uint64 count,
							  const SeenRecord *r);
extern void suspects_note(Collect *c, StreamId id, const Flight *f, const SeenRecord *r);

/* After the read, store "timed out" or "connection lost" as the error of the noted entries. */
extern void suspects_explain(GroupTarget *gt, const Suspects *suspects);

#endif							/* STREAM_COMMAND_SUSPECTS_H */
