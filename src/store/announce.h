/*
 * announce.h
 *	  Jobs that a client has been woken for, and has yet to read.
 *
 * xwaitgroup_many returns without a job.  Its client reads a round trip later, perhaps on another
 * connection, and until then the job would wake one waiter after another.
 *
 *	1. The call *announces* one job of each group that it returns.  Announced jobs wake nobody, but
 *	   any reader may take them.  Only their number is kept.
 *	2. Each job that is taken ends an announcement.  A probe that finds nothing ends them all.
 *	3. They share the deadline of the first, which the first waiter watches.  The jobs that are
 *	   waiting then are *overdue*: nothing is announced until that many have been taken.  So absent
 *	   clients cannot add up their delays.
 *	4. Jobs that wait for their key look free, and only a probe can tell.  In such a group, `width`
 *	   limits the announcements and the woken probers together.  It grows with each commit that
 *	   appends, so that independent jobs do not wait for each other's round trip.  A read frees no
 *	   room while other jobs are announced, which further probers would only find again.  After the
 *	   last, `width` is the number of reads since an empty probe, so that it doubles during a burst.
 *	5. A call that begins while jobs are announced finds them too.  It *defers* to their clients: it
 *	   sleeps until their deadline, unless it would have been woken.
 *
 * group_line.c implements these rules.
 */
#ifndef STREAM_STORE_ANNOUNCE_H
#define STREAM_STORE_ANNOUNCE_H

#include "store/store.h"

/* Must an empty probe be reported?  The caller holds the stream's lock; g may be NULL. */
static inline bool
strm_share_expects_jobs(const GroupShare *g)
{
	return g != NULL && (g->announced.n | g->announced.width | g->announced.reads) != 0;
}

/* These need the stream's lock, exclusive. */
extern void strm_share_announce(SharedStream *ss, EngHandle link);
extern void strm_share_taken(SharedStream *ss, GroupShare *g, uint32 njobs);
extern uint64 strm_share_defer(SharedStream *ss, EngHandle link);	/* see strm_wait_defer */

/* Reports a probe that has found nothing.  Takes the stream's lock. */
extern void strm_share_found_empty(SharedStream *ss, int64 id, const char *name, uint32 len);

#endif							/* STREAM_STORE_ANNOUNCE_H */
